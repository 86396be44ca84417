package watches

import (
	"context"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/closedtime"
	"github.com/flotillakv/flotilla/kv/feed"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/ingest"
)

// Parts are the parts of a store that a feed and this package's writes need.
type Parts struct {
	Tasks    *sim.Tasks
	Store    *raftstore.Store
	Backend  backend.Backend
	Executor *txn.KV
	Locks    *memlock.Table
}

// Store is the feed of a store, in one life of its machine.
type Store struct {
	run     *Run
	parts   Parts
	machine *sim.Machine
	life    uint64
	buffer  *feed.ChangeBuffer
	feed    *feed.Feed
	raw     *raw.KV

	since           uint64 // 0 until the store has learned it
	streams, writes int    // in service
	changed         bool   // the engine, since the last call of Busy
}

// NewStore returns the feed of a starting store, and the engine that the store must use.
func (r *Run) NewStore(m *sim.Machine, e engine.Engine) (*Store, engine.Engine) {
	s := &Store{run: r, machine: m, life: m.Life(), buffer: feed.NewChangeBuffer(r.options.bufferBytes)}
	if r.options.ingests {
		return s, s.buffer.Follow(ingest.Engine{Engine: recordedEngine{e, s}})
	}
	return s, s.buffer.Follow(recordedEngine{e, s})
}

// Start begins to serve.
func (s *Store) Start(p Parts) {
	r := s.run
	s.parts, r.stores[s.machine.ID] = p, s
	s.raw = raw.New(p.Backend, raw.Options{Env: p.Tasks})
	slow := preempted{p.Backend, p.Executor.Closed(), s}
	s.feed = feed.New(feed.Options{
		Buffer: s.buffer, Backend: slow, Closed: slow, Replicas: p.Store, Locks: p.Locks,
		Env: p.Tasks, Limits: r.options.limits, TrackDeletions: s.enable, Now: s.bufferStart,
		CollectPoint: func(context.Context) (uint64, error) { return r.Ledger.CollectPoint, nil },
		HasCapacity:  func(bool) bool { return r.Rand.IntN(100) >= r.options.crampedPercent },
	})
}

func (s *Store) up() bool { return s != nil && s.machine.Up() && s.machine.Life() == s.life }

// Busy reports whether the store's last step may have woken a task of this package. s may be nil.
func (s *Store) Busy() bool {
	if s == nil {
		return false
	}
	changed := s.changed
	s.changed = false
	return s.writes > 0 || s.streams > 0 && changed
}

// enable is feed.Options.TrackDeletions.
func (s *Store) enable(ctx context.Context) (uint64, error) {
	if s.since != 0 {
		return s.since, nil
	}
	r := s.run
	since, err := r.Ask(ctx, s.parts.Tasks, func() uint64 {
		if r.since == 0 {
			r.since = r.Now()
		}
		return r.since
	})
	if err != nil {
		return 0, errBroken
	}
	s.since = since
	return since, nil
}

// bufferStart is feed.Options.Now. A watch asks when it begins to buffer, and then scans up to that time.
// So it has lost buffered changes if it asks again without a new range.
func (s *Store) bufferStart(ctx context.Context) (uint64, error) {
	now, err := s.run.Ask(ctx, s.parts.Tasks, s.run.Now)
	if t, ok := ctx.Value(streamKey{}).(*stream); ok && err == nil && t.established {
		s.run.count(sim.Rescans)
	}
	return now, err
}

// preempted lets the store go on between the feed's reads, as it does when they run on different threads.
type preempted struct {
	backend.Backend
	feed.ClosedTimes
	store *Store
}

func (p preempted) pause(oneIn int) {
	if r := p.store.run; r.options.preemption > 0 && !r.resting() && r.Rand.IntN(oneIn) == 0 {
		_ = p.store.parts.Tasks.Sleep(context.Background(), r.upTo(r.options.preemption)) // that context never ends
	}
}

// Snapshot implements backend.Backend.
func (p preempted) Snapshot(ctx context.Context, ref region.Ref, o backend.Read) (backend.Snapshot, error) {
	p.pause(4)
	view, err := p.Backend.Snapshot(ctx, ref, o)
	p.pause(4)
	return view, err
}

// Replica implements feed.ClosedTimes.
func (p preempted) Replica(id uint64) (closedtime.Replica, bool) {
	r, found := p.ClosedTimes.Replica(id)
	p.pause(30)
	return r, found
}
