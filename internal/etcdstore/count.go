package etcdstore

import (
	"bytes"
	"context"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

const (
	shortCount   = 256 // rows that are counted before the scheduler is asked for the regions
	countWorkers = 8
)

// count returns the number of a state's rows in [from, to).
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

	var rest atomic.Int64
	bounds := s.regionBounds(ctx, base.NextKey(from), to)
	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(countWorkers)
	for i := range len(bounds) - 1 {
		workers.Go(func() error {
			return st.scan(ctx, s.kv, client.Scan{From: bounds[i], To: bounds[i+1], KeyOnly: true}, func(_, _ []byte) bool {
				rest.Add(1)
				return true
			})
		})
	}
	err = workers.Wait()
	return first + int(rest.Load()), err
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
