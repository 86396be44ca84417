package etcdstore

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// Options configures a Store. Only Client is required.
type Options struct {
	Client    *client.Client    // works in the keyspace; the caller closes it after the store
	Scheduler *scheduler.Client // reports recoveries, and names the regions for parallel counts
	Logger    *slog.Logger

	// LifeTime returns the cluster's gc.life-time, or 0 while that is unknown. The store compacts the
	// revisions that are about to lose their versions.
	LifeTime func() time.Duration

	// CacheBytes is the memory for keys that requests have named, so that the next ones need not read them.
	CacheBytes int
}

// Store serves etcd's requests from one keyspace. It is safe for concurrent use.
//
// Requests must have passed the checks of etcd's gRPC layer. The header of a response has only the
// revision. Its keys and values are shared, and must not be changed.
//
// After a context's error or a *client.OutcomeUnknown, a write may have taken effect. After any other
// error it has not.
type Store struct {
	kv         *client.Client
	scheduler  *scheduler.Client
	log        *slog.Logger
	lifeTime   func() time.Duration
	cacheBytes int

	boundsTimeout time.Duration // after which a count does without the bounds of regions

	// Only rounds replace the state. It is nil while the keyspace cannot be served.
	current    atomic.Pointer[state]
	nextBase   atomic.Pointer[checkpoint] // for the next round
	mustReload atomic.Bool
	head       headPublisher
	followers  atomic.Int64

	recoveredAt atomic.Uint64 // see NoteRecovery

	queue             queue
	roundDue, foldDue signal

	readers  *semaphore.Weighted
	revokers *semaphore.Weighted
	past     pastStates
	counts   knownCounts
	expiry   expiry
	totals   struct{ rounds, commits, conflicts, folds, reloads, expired, panics atomic.Uint64 }
	panicLog rate.Sometimes

	stop  context.CancelFunc
	loops sync.WaitGroup
}

// Open returns a store. It does not wait for the cluster.
func Open(o Options) *Store {
	s := newStore(o)
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop

	s.loops.Go(func() { (&rounds{Store: s}).run(ctx) })
	s.loops.Go(func() { s.repeat(ctx, "fold", foldTick, s.foldDue, (&folder{Store: s}).step) })
	s.loops.Go(func() { s.repeat(ctx, "trim", trimTick, nil, (&trimmer{Store: s}).step) })
	s.loops.Go(func() { s.repeat(ctx, "expire leases", expiryTick, nil, s.expireLeases) })
	return s
}

func newStore(o Options) *Store {
	s := &Store{
		kv: o.Client, scheduler: o.Scheduler, lifeTime: o.LifeTime, cacheBytes: o.CacheBytes,
		log:      cmp.Or(o.Logger, slog.New(slog.DiscardHandler)),
		roundDue: make(signal, 1), foldDue: make(signal, 1),
		readers: semaphore.NewWeighted(journalReaders), revokers: semaphore.NewWeighted(largeRevocations),
		expiry: expiry{now: time.Now}, boundsTimeout: time.Second,
		panicLog: rate.Sometimes{Interval: time.Minute},
	}
	s.head.publish(&state{compacted: neverCompacted}, nil)
	s.expiry.noteOutage()
	return s
}

// Close stops the store. Later calls return rpctypes.ErrGRPCStopped.
func (s *Store) Close() {
	s.stop()
	s.loops.Wait()

	s.queue.close()
	s.current.Store(nil)
	s.head.publish(nil, rpctypes.ErrGRPCStopped)
}

// repeat runs a task at every tick, and when it is due, while the store has a state.
func (s *Store) repeat(
	ctx context.Context, task string, tick time.Duration, due signal, step func(context.Context, *state) error,
) {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	warning := rate.Sometimes{Interval: time.Minute}

	for early := due; ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			early = due
		case <-early:
		}

		st := s.current.Load()
		if st == nil {
			continue
		}

		// A conflict means that another store has done the work.
		if err := step(ctx, st); err != nil && ctx.Err() == nil && !errors.Is(err, client.ErrConflict) {
			early = nil
			warning.Do(func() { s.log.Warn("a task of etcd's API failed, and will be retried", "task", task, "err", err) })
		}
	}
}

// signal wakes a loop. Its capacity is 1.
type signal chan struct{}

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

func (s signal) clear() {
	select {
	case <-s:
	default:
	}
}

// Stats counts the work of a Store since it was opened.
type Stats struct {
	Rounds, Commits, Conflicts, Folds, Reloads, ExpiredLeases, Panics uint64

	TailBytes int // of the changes that it has in memory now
}

// Stats returns the present counts.
func (s *Store) Stats() Stats {
	t := &s.totals
	stats := Stats{
		Rounds: t.rounds.Load(), Commits: t.commits.Load(), Conflicts: t.conflicts.Load(),
		Folds: t.folds.Load(), Reloads: t.reloads.Load(), ExpiredLeases: t.expired.Load(),
		Panics: t.panics.Load(),
	}
	if st := s.current.Load(); st != nil {
		stats.TailBytes = st.size
	}
	return stats
}
