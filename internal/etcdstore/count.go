package etcdstore

import (
	"bytes"
	"context"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/scanhint"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

const (
	shortCount   = 64       // rows that are counted one by one, which costs less than a pass over the tail
	countStep    = 32 << 10 // rows that the stores count before they return a key
	countWorkers = 8
)

// count returns the number of a state's rows in [from, to), which must be rows of keys.
func (s *Store) count(ctx context.Context, st *state, from, to []byte) (int, error) {
	first := 0
	err := st.scan(ctx, s.kv, client.Scan{From: from, To: to, KeyOnly: true}, func(row, _ []byte) bool {
		from = row
		first++
		return first < shortCount
	})
	if err != nil || first < shortCount {
		return first, err
	}

	from = base.NextKey(from)
	rest := knownCount{revision: st.base.folded.revision, from: string(from), to: string(to)}
	if rest.keys, err = s.countBase(ctx, st, from, to); err != nil {
		return 0, err
	}
	for c := range st.changesAfter(rest.revision) {
		rest.adjust(c)
	}
	return first + rest.keys, nil
}

// countBase is like count, but ignores the tail. It counts the regions of a long range in parallel.
func (s *Store) countBase(ctx context.Context, st *state, from, to []byte) (int, error) {
	first, from, err := s.countSome(ctx, st, from, to)
	if err != nil || from == nil {
		return first, err
	}

	var rest atomic.Int64
	bounds := s.regionBounds(ctx, from, to)
	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(countWorkers)
	for i := range len(bounds) - 1 {
		workers.Go(func() (err error) {
			for next := bounds[i]; next != nil && err == nil; {
				var rows int
				rows, next, err = s.countSome(ctx, st, next, bounds[i+1])
				rest.Add(int64(rows))
			}
			return err
		})
	}
	err = workers.Wait()
	return first + int(rest.Load()), err
}

// countSome counts the first rows of a base in [from, to). It returns the row after them, or nil.
func (s *Store) countSome(ctx context.Context, st *state, from, to []byte) (rows int, next []byte, err error) {
	hints, received := scanhint.Hints{Skip: uint64(s.countStep)}, 0
	counted := func() int { return s.countStep - int(hints.Skip) + received }

	keys := client.Scan{From: from, To: to, KeyOnly: true}
	err = st.scanBase(scanhint.With(ctx, &hints), s.kv, keys, func(row, _ []byte) (more bool) {
		if counted() >= s.countStep {
			next = row
			return false
		}
		received++
		return true
	})
	return counted(), next, err
}

// regionBounds returns from, the bounds of regions in between, and to. Any bounds give the same
// count, so it ignores errors.
func (s *Store) regionBounds(ctx context.Context, from, to []byte) [][]byte {
	ctx, cancel := context.WithTimeout(ctx, s.boundsTimeout)
	defer cancel()

	bounds := [][]byte{from}
	in, err := s.kv.Keyspace(ctx)
	if err != nil || s.scheduler == nil {
		return append(bounds, to)
	}

	start, end := mvcc.EncodeKey(slices.Concat(in.TxnPrefix, from)), mvcc.EncodeKey(slices.Concat(in.TxnPrefix, to))
	regions, _ := s.scheduler.ScanRegions(ctx, start, end, 4096)
	for _, r := range regions {
		key, _ := mvcc.DecodeKey(r.Meta.GetStartKey())
		row := bytes.TrimPrefix(key, in.TxnPrefix)
		if bytes.Compare(bounds[len(bounds)-1], row) < 0 && bytes.Compare(row, to) < 0 {
			bounds = append(bounds, row)
		}
	}
	return append(bounds, to)
}
