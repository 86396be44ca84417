package etcdstore

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// Options configures a Store. Only Client is required.
type Options struct {
	Client    *client.Client    // works in the keyspace; the caller closes it after the store
	Scheduler *scheduler.Client // reports recoveries, and names the regions for parallel counts
	Keyspace  string            // its name, for Sequencers.Stats
	Logger    *slog.Logger

	// A gateway's Store has Links, and a sequencer has a Replica. A Store with neither commits each
	// batch of its writes in a transaction.
	Links   *Links
	Replica Replica

	// Patience is how long a write waits for a sequencer. The default is 15 seconds.
	Patience time.Duration

	// LifeTime returns the keyspace's life time, or 0 while that is unknown. The store compacts the
	// revisions that are about to lose their versions.
	LifeTime func() time.Duration

	// MayCompress reports whether all servers read compressed values. The next entry then gives the
	// keyspace their version. It may be nil.
	MayCompress func() bool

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
	id         int64
	keyspace   string
	links      *Links      // may be nil
	replica    Replica     // likewise
	host       *Sequencers // set with replica
	keyspaceID uint32      // likewise
	patience   time.Duration
	opened     time.Time
	kv         *client.Client
	scheduler  *scheduler.Client
	log        *slog.Logger
	lifeTime   func() time.Duration
	cacheBytes atomic.Int64

	mayCompress func() bool // may be nil

	boundsTimeout time.Duration // after which a count does without the bounds of regions
	thresholds    Thresholds

	// Only update replaces the state. It is nil while the keyspace cannot be served.
	current    atomic.Pointer[state]
	publisher  publisher
	nextBase   atomic.Pointer[checkpoint] // for the next round
	mustReload atomic.Bool
	head       headPublisher
	followers  atomic.Int64

	lastResult  atomic.Pointer[roundResult]
	lastWritten atomic.Pointer[entry] // it may not have committed
	recoveredAt atomic.Uint64         // see NoteRecovery

	route            atomic.Pointer[route]
	appender         atomic.Pointer[openAppender] // the last one, or nil
	unfolded         atomic.Int64                 // bytes that it has written since it last asked for a fold
	reportedLifeTime atomic.Int64
	hadTerm          bool // belongs to keepTerm
	termBegan        moment
	locksExpired     moment // see withBriefLocks

	queue                                                              queue
	roundDue, writeDue, foldDue, expiryDue, termChanged, appenderEnded signal

	readers   *semaphore.Weighted
	revokers  *semaphore.Weighted
	renewing  *semaphore.Weighted
	past      pastStates
	counts    knownCounts
	expiry    expiry
	deadlines deadlines
	totals    struct{ rounds, commits, conflicts, folds, reloads, expired, panics, forwarded atomic.Uint64 }
	busy      atomic.Int64 // see Stats.Busy
	panicLog  rate.Sometimes

	stop    context.CancelFunc
	loops   sync.WaitGroup
	written chan struct{} // closed when the writer has ended
}

// Open returns a store. It does not wait for the cluster.
func Open(o Options) *Store {
	s := newStore(o)
	s.start()
	return s
}

func (s *Store) start() {
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop

	w := newWriter(s)
	s.loops.Go(func() { w.rounds.run(ctx) })
	s.loops.Go(func() {
		defer close(s.written)
		w.run(ctx)
	})
	if s.links != nil {
		s.loops.Go(func() { (&subscriberLoop{Store: s}).run(ctx) })
	}
	if s.links != nil || s.replica != nil {
		s.loops.Go(func() { s.repeat(ctx, "begin a term", termTick, s.termChanged, s.keepTerm) })
	}

	tick := func(context.Context, *state) error {
		s.expiry.tick()
		s.passOnLifeTime()
		s.probeLinks() // also during a long step of expireLeases
		return nil
	}
	s.loops.Go(func() { s.repeat(ctx, "notice pauses", expiryTick, nil, tick) })
	s.loops.Go(func() { s.repeat(ctx, "fold", foldTick, s.foldDue, (&folder{Store: s}).step) })
	s.loops.Go(func() { s.repeat(ctx, "trim", trimTick, nil, (&trimmer{Store: s}).step) })
	s.loops.Go(func() { s.repeat(ctx, "expire leases", expiryTick, s.expiryDue, s.expireLeases) })
}

func newStore(o Options) *Store {
	s := &Store{
		id: 1 + rand.Int64N(math.MaxInt64), keyspace: o.Keyspace,
		links: o.Links, replica: o.Replica, patience: cmp.Or(o.Patience, usualPatience), opened: time.Now(),
		kv: o.Client, scheduler: o.Scheduler, lifeTime: o.LifeTime, mayCompress: o.MayCompress,
		log:      cmp.Or(o.Logger, slog.New(slog.DiscardHandler)),
		roundDue: make(signal, 1), writeDue: make(signal, 1), foldDue: make(signal, 1),
		expiryDue: make(signal, 1), termChanged: make(signal, 1), appenderEnded: make(signal, 1),
		written: make(chan struct{}),
		readers: semaphore.NewWeighted(journalReaders), revokers: semaphore.NewWeighted(largeRevocations),
		renewing:      semaphore.NewWeighted(maxRenewing),
		expiry:        expiry{leaseClock: leaseClock{now: time.Now, timeOf: millisecondsOf}},
		boundsTimeout: time.Second, thresholds: UsualThresholds,
		panicLog: rate.Sometimes{Interval: time.Minute},
	}
	s.cacheBytes.Store(int64(o.CacheBytes))
	if s.lifeTime == nil {
		s.lifeTime = func() time.Duration { return time.Duration(s.reportedLifeTime.Load()) }
	}

	s.setRoute(route{byItself: s.links == nil})
	s.head.setState(&state{compacted: neverCompacted})
	s.expiry.noteOutage()
	return s
}

// Close stops the store. Later calls return rpctypes.ErrGRPCStopped.
func (s *Store) Close() {
	s.stop()
	s.loops.Wait()

	s.setRoute(route{byItself: true}) // so that calls meet the closed queue
	s.queue.close(rpctypes.ErrGRPCStopped)
	s.update(func(*state) *state { return nil })
	s.report(roundLoop, rpctypes.ErrGRPCStopped)
}

// repeat runs a task at every tick, and when it is due, while the store has a state.
func (s *Store) repeat(
	ctx context.Context, task string, tick time.Duration, due signal, step func(context.Context, *state) error,
) {
	next := env.NextTick(tick)
	warning := rate.Sometimes{Interval: time.Minute}

	for early := due; ; {
		select {
		case <-ctx.Done():
			return
		case <-next:
			next, early = env.NextTick(tick), due
		case <-early:
		}

		st := s.current.Load()
		if st == nil {
			continue
		}

		// A conflict means that another store has done the work.
		if err := step(ctx, st); err != nil && ctx.Err() == nil && !errors.Is(err, client.ErrConflict) && !errors.Is(err, errMoved) {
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

// moment is a time that several goroutines share. The zero value is long ago.
type moment struct{ at atomic.Pointer[time.Time] }

func (m *moment) set(t time.Time) { m.at.Store(&t) }

func (m *moment) elapsed() time.Duration {
	if at := m.at.Load(); at != nil {
		return time.Since(*at)
	}
	return math.MaxInt64
}

// Stats counts the work of a Store since it was opened.
type Stats struct {
	Rounds, Commits, Conflicts, Folds, Reloads, ExpiredLeases, Panics, Forwarded uint64

	Busy      time.Duration // for which the writer has evaluated, encoded and proposed entries
	TailBytes int           // of the changes that it has in memory now
	Sequencer bool          // it has the keyspace's term, as far as it knows
}

// Stats returns the present counts.
func (s *Store) Stats() Stats {
	t := &s.totals
	stats := Stats{
		Rounds: t.rounds.Load(), Commits: t.commits.Load(), Conflicts: t.conflicts.Load(),
		Folds: t.folds.Load(), Reloads: t.reloads.Load(), ExpiredLeases: t.expired.Load(),
		Panics: t.panics.Load(), Forwarded: t.forwarded.Load(), Busy: time.Duration(s.busy.Load()),
	}
	if st := s.current.Load(); st != nil {
		stats.TailBytes, stats.Sequencer = st.size, s.sequences(st)
	}
	return stats
}
