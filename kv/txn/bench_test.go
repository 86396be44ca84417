package txn_test

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// BenchmarkMaxTS runs gets and one-phase puts in one of some keyspaces, on an engine in memory.
// Every request has a new timestamp, so every get raises max_ts.
func BenchmarkMaxTS(b *testing.B) {
	requests := map[string]func(b *testing.B, kv *txn.KV, r *metapb.Region, at uint64) error{
		"get": func(b *testing.B, kv *txn.KV, r *metapb.Region, at uint64) error {
			_, _, err := kv.Get(b.Context(), refOf(r), txn.Read{At: at}, []byte("0001/key"))
			return err
		},
		"put": func(b *testing.B, kv *txn.KV, r *metapb.Region, at uint64) error {
			return errOf(kv.Prewrite(b.Context(), refOf(r), oneRound(percolator.OnePhase, at, fmt.Sprint("0001/", at))))
		},
	}
	for _, name := range []string{"get", "put"} {
		for _, keyspaces := range []int{0, 10, 1000} {
			b.Run(fmt.Sprintf("%s/keyspaces=%d", name, keyspaces), func(b *testing.B) {
				var prefixes []string
				for i := range keyspaces {
					prefixes = append(prefixes, fmt.Sprintf("%04d/", i))
				}
				s, catalog := newStore(b, 1000), catalogOf(prefixes...)
				s.split([]byte("0001/"))
				s.split([]byte("00010"))
				r := s.regions[1]
				kv := txn.New(s, txn.Options{
					Locks: s.locks, Catalog: func() *keyspace.Index { return catalog }, Region: func(uint64) *metapb.Region { return r },
				})

				var clock atomic.Uint64
				b.ReportAllocs()
				b.ResetTimer()
				b.RunParallel(func(pb *testing.PB) {
					for pb.Next() {
						if err := requests[name](b, kv, r, clock.Add(1)); err != nil {
							b.Error(err)
							return
						}
					}
				})
			})
		}
	}
}
