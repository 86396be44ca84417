package node

import (
	"fmt"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// The rows of one region are all found, in several steps, and none of its neighbours'.
func TestRowsOfARegion(t *testing.T) {
	const rows = 2*rowsAtOnce + 7
	keyOf := func(i int) []byte { return fmt.Appendf(nil, "key %06d", i) }
	for _, k := range []kind.Kind{kind.Raw, kind.Transactional} {
		e := memdb.New(memdb.Options{})
		all := local.WholeRange(1, 1, 1)
		b, ref := local.New(e, all, 1), region.Ref{Region: 1, Epoch: region.EpochOf(all)}
		r := &metapb.Region{Id: 7, RegionEpoch: all.RegionEpoch, StartKey: keyOf(10), EndKey: keyOf(rows - 10)}
		if k == kind.Raw {
			w := raw.Write{}
			for i := range rows {
				w.Entries = append(w.Entries, raw.Entry{Key: keyOf(i), Value: keyOf(i)})
			}
			require.NoError(t, raw.New(b, raw.Options{}).Write(t.Context(), ref, w))
		} else {
			r.StartKey, r.EndKey = mvcc.EncodeKey(r.StartKey), mvcc.EncodeKey(r.EndKey)
			kv := txn.New(b, txn.Options{Locks: memlock.NewTable(0)})
			p, keys := percolator.Prewrite{Start: 5, Primary: keyOf(0), TTL: 1000}, [][]byte{}
			for i := range rows {
				p.Mutations, keys = append(p.Mutations, percolator.Mutation{Key: keyOf(i), Value: keyOf(i)}), append(keys, keyOf(i))
			}
			require.NoError(t, errOf(kv.Prewrite(t.Context(), ref, p)))
			_, err := kv.Commit(t.Context(), ref, 5, 6, keys)
			require.NoError(t, err)
			p = percolator.Prewrite{Start: 7, Primary: keyOf(20), TTL: 1000, Mutations: []percolator.Mutation{{Key: keyOf(20), Value: []byte("not committed")}}}
			require.NoError(t, errOf(kv.Prewrite(t.Context(), ref, p)))
		}
		at := 10
		require.NoError(t, visitRows(t.Context(), e, r, k, func(key, value []byte) error {
			require.Equal(t, string(keyOf(at)), string(key), k)
			require.Equal(t, string(keyOf(at)), string(value), k)
			at++
			return nil
		}))
		require.Equal(t, rows-10, at, k)
	}
}

// errOf drops the commit time of a prewrite.
func errOf(_ uint64, err error) error { return err }
