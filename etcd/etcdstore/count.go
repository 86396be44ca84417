package etcdstore

import (
	"bytes"
	"context"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/scanopts"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

const countWorkers = 8

// addedKeys returns 1 for the creation of a key, -1 for its deletion, and otherwise 0.
func (c *change) addedKeys() int {
	switch {
	case c.revision == 0:
	case c.previous == nil:
		return 1
	case c.value == nil:
		return -1
	}
	return 0
}

// counter counts the keys of a state.
type counter struct {
	*Store
	at *state

	// counted belongs to the latest state. It also serves a state of the recent past.
	counted *countedRanges
}

// count returns the number of keys in the rows [from, to).
func (c counter) count(ctx context.Context, from, to []byte) (int, error) {
	first := 0
	err := c.at.scan(ctx, c.kv, client.Scan{From: from, To: to, KeyOnly: true}, func(row, _ []byte) bool {
		from = row
		first++
		return first < c.thresholds.ShortCount
	})
	if err != nil || first < c.thresholds.ShortCount {
		return first, err
	}

	from = base.NextKey(from)
	rest := knownCount{revision: c.at.base.folded.revision, from: string(from), to: string(to)}
	if rest.keys, err = c.countBase(ctx, from, to); err != nil {
		return 0, err
	}
	rest.follow(c.at)
	return first + rest.keys, nil
}

// countBase is like count, but ignores the tail. It reads only the rows that no counted range covers,
// and the regions of a long range in parallel.
func (c counter) countBase(ctx context.Context, from, to []byte) (int, error) {
	revision := c.at.base.folded.revision
	known, unknown := c.counted.lookUp(revision, from, to)

	var total atomic.Int64
	total.Store(int64(known))
	step := func(ctx context.Context, r rowRange) (next []byte, _ error) {
		keys, next, err := c.at.countSome(ctx, c.kv, r, c.thresholds.CountStep)
		if err != nil {
			return nil, err
		}

		if next != nil {
			r.to = next
		}
		if total.Add(int64(keys)) >= int64(c.thresholds.CountStep) { // a short range is not worth the memory
			c.counted.add(revision, countedRange{string(r.from), string(r.to), keys}, c.thresholds)
		}
		return next, nil
	}

	// Most parts end within a step, and need no bounds of regions.
	remainders := make([][]rowRange, len(unknown))
	err := inParallel(ctx, unknown, func(ctx context.Context, i int, r rowRange) error {
		next, err := step(ctx, r)
		if next != nil {
			remainders[i] = c.divideAtRegions(ctx, next, r.to)
		}
		return err
	})
	if err != nil {
		return 0, err
	}

	err = inParallel(ctx, slices.Concat(remainders...), func(ctx context.Context, _ int, r rowRange) (err error) {
		for r.from != nil {
			r.from, err = step(ctx, r)
		}
		return err
	})
	return int(total.Load()), err
}

func inParallel(ctx context.Context, parts []rowRange, work func(context.Context, int, rowRange) error) error {
	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(countWorkers)
	for i, r := range parts {
		workers.Go(func() error { return work(ctx, i, r) })
	}
	return workers.Wait()
}

// countSome counts the first rows of a range in the base, up to most. It returns the row after them, or nil.
func (st *state) countSome(ctx context.Context, kv *client.Client, r rowRange, most int) (rows int, next []byte, err error) {
	hints, received := scanopts.Options{Skip: uint64(most)}, 0
	counted := func() int { return most - int(hints.Skip) + received }

	keys := client.Scan{From: r.from, To: r.to, KeyOnly: true, Limit: 1, Internal: &hints}
	err = st.scanBase(ctx, kv, keys, func(row, _ []byte) (more bool) {
		if counted() >= most {
			next = row
			return false
		}
		received++
		return true
	})
	return counted(), next, err
}

// divideAtRegions returns the parts that the regions have of [from, to). Any parts give the same
// result, so it ignores errors.
func (s *Store) divideAtRegions(ctx context.Context, from, to []byte) (parts []rowRange) {
	ctx, cancel := context.WithTimeout(ctx, s.boundsTimeout)
	defer cancel()

	in, err := s.kv.Keyspace(ctx)
	if err != nil || s.scheduler == nil {
		return []rowRange{{from, to}}
	}

	start, end := mvcc.EncodeKey(slices.Concat(in.TxnPrefix, from)), mvcc.EncodeKey(slices.Concat(in.TxnPrefix, to))
	regions, _ := s.scheduler.ScanRegions(ctx, start, end, 4096)
	for _, r := range regions {
		key, _ := mvcc.DecodeKey(r.Meta.GetStartKey())
		row := bytes.TrimPrefix(key, in.TxnPrefix)
		if bytes.Compare(from, row) < 0 && bytes.Compare(row, to) < 0 {
			parts, from = append(parts, rowRange{from, row}), row
		}
	}
	return append(parts, rowRange{from, to})
}
