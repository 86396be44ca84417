package deadlines

import (
	"cmp"
	"context"
	"log/slog"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/engine"
	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/expiry"
	"github.com/flotillakv/flotilla/kv/resolvelock"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/ingest"
)

// Parts are the parts of a store that its expirer needs.
type Parts struct {
	Tasks     *sim.Tasks // none has run yet
	Store     *raftstore.Store
	Executor  *txn.KV
	Client    *kv.Client // runs on Tasks
	Timestamp func(context.Context) (uint64, error)
	Logger    *slog.Logger // may be nil
}

// Store is the expiry of a store, in one life of its machine.
type Store struct {
	run    *Run
	parts  Parts
	clock  *wallClock
	engine engine.Engine
	index  *expiry.Index
}

// NewStore returns the expiry of a starting store, and the engine that the store must use.
func (r *Run) NewStore(m *sim.Machine, e engine.Engine) (*Store, engine.Engine) {
	if r.options.ingests {
		e = ingest.Engine{Engine: e}
	}
	s := &Store{run: r, clock: r.clocks.stores[m.ID-1], engine: e, index: expiry.NewIndex(r.options.indexBytes)}
	return s, s.index.Follow(e)
}

// expirerKey is the key of a context value. It holds the Store whose expirer makes a call.
type expirerKey struct{}

// Start gives the store its wall clock, and starts the expirer.
func (s *Store) Start(p Parts) {
	s.parts = p
	s.run.connect(p.Tasks, s.clock)

	ctx := context.WithValue(context.Background(), expirerKey{}, s)
	expirer := expiry.New(expiry.Options{
		Index: s.index, Engine: s.engine, Replicas: p.Store, KV: p.Executor,
		Timestamp: s.timestamp, Resolve: s.resolve,
		Kept: func([]byte) bool {
			s.pause(ctx, 2) // so that writes also arrive while a span is out of the index
			return false
		},
		Env: p.Tasks, Go: p.Tasks.Go, Logger: cmp.Or(p.Logger, slog.New(slog.DiscardHandler)),
	})
	p.Tasks.Start(func() { expirer.Run(ctx) })
}

func (s *Store) timestamp(ctx context.Context) (uint64, error) {
	start, err := s.parts.Timestamp(ctx)
	if err == nil {
		s.run.Ledger.OnStoreTimestamp(start)
	}
	return start, err
}

func (s *Store) resolve(ctx context.Context, info *kvrpcpb.LockInfo, now uint64) (ended bool) {
	lock, expired := resolvelock.Expired(info, now)
	if !expired {
		return false
	}

	alive, err := s.parts.Client.Internal().ResolveLocks(ctx, []kv.Lock{lock})
	if err != nil || alive > 0 {
		return false
	}
	s.run.count(sim.LocksEndedForExpiry)
	return true
}

// Preempt may pause the caller if it is an expirer. After a read, that lets a renewal come before the
// deletion.
func Preempt(ctx context.Context) {
	if s, ok := ctx.Value(expirerKey{}).(*Store); ok {
		s.pause(ctx, 40)
	}
}

func (s *Store) pause(ctx context.Context, percent int) {
	if r := s.run; r.happens(percent) {
		_ = s.parts.Tasks.Sleep(ctx, r.upTo(r.options.preemption)) // the expirer notices if ctx is done
	}
}
