package feed

import (
	"context"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/closedtime"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/proto/feedpb"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// store is a real engine and lock table, with regions and times that a test controls.
type store struct {
	backend.Backend
	closedtime.Replicas
	*testing.T

	world  *env.Coroutines
	engine engine.Engine
	feed   *Feed

	regions                         []*metapb.Region
	ids, clock                      uint64
	closed, floor, deletedAt, since uint64
	collectPoint                    uint64
	frozen                          bool // the closed time
	views, hurries                  int
}

func newStore(t *testing.T, seed uint64, bufferBytes int64, lockCount int, limits Limits) *store {
	s := &store{T: t, world: env.NewCoroutines(time.Unix(1e9, 0), seed), since: 1}
	t.Cleanup(s.world.Close)
	rows, buffer, locks := memdb.New(memdb.Options{}), NewChangeBuffer(bufferBytes), memlock.NewTable(lockCount)
	require.NoError(t, locks.Load(rows))
	s.engine = engine.Follow(buffer.Follow(rows), engine.Lock, locks)
	s.feed = New(Options{
		Buffer: buffer, Backend: s, Closed: s, Replicas: s, Locks: locks, Env: s.world, Limits: limits,
		Now:            func(context.Context) (uint64, error) { return s.now(), nil },
		TrackDeletions: func(context.Context) (uint64, error) { return s.since, nil },
		CollectPoint:   func(context.Context) (uint64, error) { return s.collectPoint, nil },
	})
	s.divide()
	s.world.Go(func() {
		for {
			s.closeRegions()
			s.sleep(time.Second)
		}
	})
	return s
}

func (s *store) sleep(d time.Duration) { _ = s.world.Sleep(context.Background(), d) }

// pass lets the tasks run for some time.
func (s *store) pass(d time.Duration) { require.NoError(s, s.world.Run(func() { s.sleep(d) })) }

func (s *store) now() uint64 {
	s.clock = max(s.clock+1, uint64(s.world.Now().UnixMilli())*base.Millisecond)
	return s.clock
}

func (s *store) closeRegions() {
	if !s.frozen {
		s.closed = s.now()
	}
}

func encoded(key string) []byte {
	if key == "" {
		return nil
	}
	return mvcc.EncodeKey([]byte(key))
}

// divide replaces the regions by those with the given sorted bounds.
func (s *store) divide(bounds ...string) {
	s.regions, bounds = nil, slices.Concat([]string{""}, bounds, []string{""})
	for i, end := range bounds[1:] {
		s.ids++
		s.regions = append(s.regions, &metapb.Region{Id: s.ids, StartKey: encoded(bounds[i]), EndKey: encoded(end)})
	}
}

func (s *store) write(fill func(*mvcc.Writes)) {
	var w mvcc.Writes
	fill(&w)
	_, err := s.engine.Write(&w.Batch)
	require.NoError(s, err)
}

// lock prewrites a key, and returns the function that commits it. An empty value deletes the key.
func (s *store) lock(key, value string) (commit func() *feedpb.Change) {
	l := mvcc.Lock{Kind: mvcc.Put, Start: s.now(), Primary: []byte(key), Value: []byte(value)}
	if value == "" {
		l.Kind = mvcc.Delete
	}
	s.write(func(w *mvcc.Writes) { w.Lock(encoded(key), l) })
	at := s.now()
	return func() *feedpb.Change {
		rows := s.engine.Snapshot()
		defer rows.Close()
		stored, _, err := mvcc.NewReaderOf(rows, nil, nil).Lock(encoded(key))
		require.NoError(s, err)
		s.write(func(w *mvcc.Writes) { w.Commit(encoded(key), stored, mvcc.Front{}, at) })
		return &feedpb.Change{Key: []byte(key), Value: []byte(value), Delete: value == "", Start: l.Start, Commit: at}
	}
}

func (s *store) deleteRange(cf engine.CF, from, to string) {
	s.deletedAt = s.now()
	_, err := s.engine.DeleteRange(cf, encoded(from), encoded(to))
	require.NoError(s, err)
}

func (s *store) AllProgress() iter.Seq[region.Progress] {
	return func(yield func(region.Progress) bool) {
		for _, r := range s.regions {
			if !yield(region.Progress{Region: r, Leader: &metapb.Peer{StoreId: 1}, Applied: 1}) {
				return
			}
		}
	}
}

func (s *store) Progress(id uint64) (region.Progress, bool) {
	for p := range s.AllProgress() {
		if p.Region.Id == id {
			return p, true
		}
	}
	return region.Progress{}, false
}

func (s *store) Replica(id uint64) (closedtime.Replica, bool) {
	p, found := s.Progress(id)
	return closedtime.Replica{Progress: p, Closed: s.closed, Index: 1}, found
}

func (s *store) Hurry(uint64) {
	s.hurries++
	s.closeRegions()
}

func (s *store) Snapshot(_ context.Context, _ region.Ref, o backend.Read) (backend.Snapshot, error) {
	s.views++
	o.Fresh()
	return snapshot{s.engine.Snapshot(), s.floor, s.deletedAt}, nil
}

type snapshot struct {
	engine.Snapshot
	floor, deletedAt uint64
}

func (snapshot) Region() *metapb.Region { return nil }
func (snapshot) Term() uint64           { return 1 }
func (s snapshot) Floor() uint64        { return s.floor }
func (s snapshot) ResetTime() uint64    { return s.deletedAt }

// stream is what a watch has sent.
type stream struct {
	*Watch
	cancel  func()
	receive func(*feedpb.WatchResponse) // may be nil

	changes  []string // as key=value
	resets   int
	ended    []*feedpb.Range
	locks    []*feedpb.Lock
	resolved uint64
	err      error
}

func (s *store) watch(client Watcher, ranges ...*feedpb.Range) *stream {
	w, err := s.feed.Open(client)
	require.NoError(s, err)
	require.NoError(s, w.Add(&feedpb.WatchRequest{Ranges: ranges}))
	ctx, cancel := context.WithCancel(s.Context())
	c := &stream{Watch: w, cancel: cancel}
	s.world.Go(func() { c.err = w.Run(ctx, c.take) })
	return c
}

func (c *stream) take(r *feedpb.WatchResponse) error {
	for _, slice := range r.Slices {
		for _, change := range slice.Changes {
			c.changes = append(c.changes, string(change.Key)+"="+string(change.Value))
		}
		if slice.IsReset {
			c.resets++
		}
	}
	c.ended, c.locks, c.resolved = append(c.ended, r.Ended...), append(c.locks, r.Locks...), max(c.resolved, r.Resolved)
	if c.receive != nil {
		c.receive(r)
	}
	return nil
}
