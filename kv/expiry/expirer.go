package expiry

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/raftstore/region"
)

const (
	// interval is the time between two looks at an index that is not empty. The keys of a region that
	// fall due meanwhile share a transaction.
	interval = 100 * time.Millisecond

	// stepPause is the shortest pause between steps while there is more to do.
	stepPause = 2 * time.Millisecond

	// A follower looks at a due span after each followerPause, in case it has become the leader. It
	// reads the rows only after followerLooks, to forget the keys that the leader has deleted.
	followerPause = 500 // milliseconds
	followerLooks = 20

	// keptPause is the time between two looks at the due keys of a disabled keyspace.
	keptPause = 5000 // milliseconds

	// lookLife is how long Now relies on a look. Looks repeat while a key is due by the store's clock.
	lookLife = 2000 // milliseconds

	// attemptTimeout bounds a transaction, or the wait for a timestamp.
	attemptTimeout = 5 * time.Second
)

// Replicas is the part of raftstore.Store that an Expirer needs.
type Replicas interface {
	Regions() []*metapb.Region
	RegionFor(key []byte) *metapb.Region
	Progress(id uint64) (region.Progress, bool)
}

// Options configure an Expirer. All but Metrics must be set.
type Options struct {
	Index    *Index
	Engine   engine.Engine // that Index follows
	Replicas Replicas
	KV       *txn.KV

	// Timestamp returns a new timestamp from the scheduler.
	Timestamp func(context.Context) (uint64, error)

	// Resolve ends a lock if it has expired at the timestamp now.
	Resolve func(ctx context.Context, lock *kvrpcpb.LockInfo, now uint64) (ended bool)

	// Kept reports whether a user key must not expire at present.
	Kept func(user []byte) bool

	Env     env.Env
	Go      func(func()) // starts a task of Env, which ends with the context of Run
	Logger  *slog.Logger
	Metrics prometheus.Registerer
}

// An Expirer deletes the due keys of the regions that its store leads.
type Expirer struct {
	o       Options
	metrics *metrics
	queues  queues
	slots   *env.Slots // for the transactions of the queues

	lastNow   atomic.Uint64 // up to when keys were due at the last look
	lastLook  atomic.Uint64 // the store's clock at that look
	mergeFrom []byte        // where a pass of merges continues; nil between passes
}

// New returns an Expirer.
func New(o Options) *Expirer {
	e := &Expirer{o: o, metrics: newMetrics(o.Metrics, o.Index), slots: env.NewSlots(o.Env, maxTransactions)}
	e.queues.regions, e.queues.contended = map[uint64]*queue{}, map[string]bool{}
	return e
}

// Run works until ctx ends. It does not wake up while the store has no deadlines.
func (e *Expirer) Run(ctx context.Context) {
	var finished time.Time // when no more keys were due
	for ctx.Err() == nil {
		if work := e.o.Index.whileEmpty(e.o.Env); work != nil {
			_ = work.Wait(ctx) // the loop checks the context
			continue
		}

		pause := interval
		if e.o.Env.Now().Sub(finished).Abs() >= interval/2 {
			if e.queueDue(ctx) {
				pause = stepPause
			} else {
				finished = e.o.Env.Now()
			}
		}

		// Merges come first, because reading adds spans. Both take at most a quarter of a core.
		began := e.o.Env.Now()
		if e.mergeSpans() || e.readBacklog() {
			pause = min(max(3*e.o.Env.Now().Sub(began), stepPause), interval)
		}
		_ = e.o.Env.Sleep(ctx, pause)
	}
}

func (e *Expirer) clock() uint64 { return uint64(max(e.o.Env.Now().UnixMilli(), 0)) }

// Now returns the time up to which keys are due, without asking the scheduler. That is the store's
// clock, unless a recent look has found the timestamps behind it.
func (e *Expirer) Now() uint64 {
	clock, look := e.clock(), e.lastLook.Load()
	if look <= clock && clock-look < lookLife {
		return min(clock, e.lastNow.Load()+clock-look)
	}
	return clock
}

// begin returns a new timestamp, and the time up to which keys are due for a transaction with that
// start. Both clocks must agree, so one that jumps ahead deletes nothing.
func (e *Expirer) begin(ctx context.Context) (start, now uint64, err error) {
	start, err = e.o.Timestamp(ctx)
	return start, min(e.clock(), base.Physical(start)), err
}

// queueDue queues some due keys and starts their deletion. It reports whether there may be more.
func (e *Expirer) queueDue(ctx context.Context) (more bool) {
	if e.o.Index.state().earliest > e.clock() {
		return false
	}
	if e.queues.full() {
		return true
	}

	limited, cancel := env.WithTimeout(ctx, e.o.Env, attemptTimeout)
	_, now, err := e.begin(limited)
	cancel()
	if err != nil {
		return false // nothing can commit without the scheduler
	}

	e.lastNow.Store(now)
	e.lastLook.Store(e.clock())
	defer e.startDeletions(ctx)
	for work := 0; work < 4*stepKeys && !e.queues.full(); work++ {
		s := e.o.Index.takeDue(now)
		if s == nil {
			return false
		}
		if e.postpone(s, now) {
			continue
		}

		work += e.read(unread{from: s.first, to: mvcc.After(s.last)}, func(key []byte, deadline uint64) uint64 {
			if deadline > now {
				return deadline
			}
			return e.enqueue(key, now)
		})
	}
	return true
}

// postpone returns a span to the index unread if none of its keys could be deleted now.
func (e *Expirer) postpone(s *span, now uint64) bool {
	r := e.o.Replicas.RegionFor(s.first)
	if r == nil || !region.Contains(r, s.last) {
		return false
	}

	switch {
	case e.kept(s.first) && e.kept(s.last): // the scheduler gives each keyspace its own regions
		s.due = now + keptPause
	case s.postponed < followerLooks && !e.mayDelete(r):
		s.due = now + followerPause
		s.postponed++
	default:
		return false
	}
	e.o.Index.add(s)
	return true
}

// enqueue queues a due key and returns never, or else the time at which to try again.
func (e *Expirer) enqueue(key []byte, now uint64) uint64 {
	r := e.o.Replicas.RegionFor(key)
	user, valid := mvcc.DecodeKey(key)
	if r == nil || !valid || e.o.Kept(user) {
		return now + keptPause
	}
	if !e.mayDelete(r) || !e.queues.add(r, user) {
		return now + followerPause
	}
	return never
}

func (e *Expirer) kept(key []byte) bool {
	user, _ := mvcc.DecodeKey(key)
	return e.o.Kept(user)
}

func (e *Expirer) mayDelete(r *metapb.Region) bool {
	progress, _ := e.o.Replicas.Progress(r.Id)
	return progress.Leads && e.queues.accepts(r)
}
