package etcdstore

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

const (
	shortCount     = 256 // rows that are counted before the scheduler is asked for the regions
	countWorkers   = 8
	maxKnownCounts = 512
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
	ctx, cancel := context.WithTimeout(ctx, time.Second)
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

// knownCounts remembers how many keys follow the latest pages. Every page of a list must count all
// remaining keys, which would otherwise take quadratic time. A client may send each page to another
// gateway, so a count also serves the pages after the next.
type knownCounts struct {
	mu     sync.Mutex
	counts []knownCount // the newest last
}

type knownCount struct {
	history  client.Timestamp
	revision int64
	from, to string
	keys     int
}

// add records the number of keys in a range of a committed state.
func (k *knownCounts) add(st *state, from, to []byte, keys int) {
	k.mu.Lock()
	defer k.mu.Unlock()

	if len(k.counts) == maxKnownCounts {
		k.counts = k.counts[1:]
	}
	k.counts = append(k.counts, knownCount{st.base.history.id, st.revision, string(from), string(to), keys})
}

// nearest returns the known range that contains [from, to), ends with it and begins last, with its
// number of keys in a state. It considers the revisions from the state's base on.
func (k *knownCounts) nearest(st *state, from, to []byte) (known knownCount, found bool) {
	k.mu.Lock()
	for _, c := range k.counts {
		usable := c.history == st.base.history.id && st.base.folded.revision <= c.revision && c.revision <= st.revision
		if usable && c.to == string(to) && known.from <= c.from && c.from <= string(from) {
			known, found = c, true
		}
	}
	k.mu.Unlock()
	if !found {
		return known, false
	}

	for c := range st.changesAfter(known.revision) {
		switch {
		case string(c.row) < known.from || string(c.row) >= known.to:
		case c.previous == nil:
			known.keys++
		case c.value == nil:
			known.keys--
		}
	}
	return known, true
}
