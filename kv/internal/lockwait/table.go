package lockwait

import (
	"bytes"
	"cmp"
	"container/list"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/waitpb"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/waitgraph"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Limit bounds waiting requests.
type Limit struct{ Requests, Bytes int }

// The default limits. One request may exceed the bytes of a key if it waits alone.
var (
	keyLimit   = Limit{Requests: 4 << 10, Bytes: 8 << 20}
	storeLimit = Limit{Requests: waitgraph.MostEdges, Bytes: 64 << 20}
)

// Options configure a Table.
type Options struct {
	Env env.Env

	// Check returns an error if the store cannot serve a region.
	Check func(context.Context, region.Ref) error

	// Detect sends a report to the cluster's deadlock detector, after it has filled in the ids of the
	// store. If it is nil, the table finds the deadlocks among its own waiters.
	Detect func(context.Context, *waitpb.Report) (*waitpb.Reply, error)

	Key, Store Limit // zero: the default
	Metrics    prometheus.Registerer
}

// Table holds the queues of a store. Its methods may be called from any goroutine.
type Table struct {
	o       Options
	metrics *metrics
	waiting atomic.Int64 // waiters in all queues
	tasks   atomic.Int64

	mu       sync.Mutex
	queues   map[string]*queue // by encoded key; none is empty
	waiters  list.List         // of *Waiter, in the order of arrival
	bytes    int               // of the waiters
	arrivals uint64
	watches  map[region.Ref]*watch
	reporter reporter
	closed   error
}

// New returns an empty table.
func New(o Options) *Table {
	o.Key, o.Store = cmp.Or(o.Key, keyLimit), cmp.Or(o.Store, storeLimit)
	if o.Detect == nil {
		o.Detect = localDetector(o.Env)
	}
	return &Table{o: o, metrics: newMetrics(o.Metrics), queues: map[string]*queue{}, watches: map[region.Ref]*watch{}}
}

// Empty reports whether no request waits. It costs one atomic load. If it is true, nobody begins to
// wait for the keys whose latches the caller holds.
func (t *Table) Empty() bool { return t.waiting.Load() == 0 }

// Applied announces a write that has been applied. REQUIRES: its keys are still latched.
func (t *Table) Applied(ops []engine.Op) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, op := range ops {
		if op.CF != engine.Lock {
			continue
		}
		q := t.queues[string(op.Key)]
		if q == nil {
			continue
		}
		if op.Delete {
			q.free()
		} else if lock, err := mvcc.DecodeLock(op.Key, bytes.Clone(op.Value)); err == nil {
			q.hold(lock)
		} else {
			q.free() // the waiters get the error from their attempts
		}
	}
}

// List returns the waits, the oldest first.
func (t *Table) List() []*waitpb.Wait {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, waits := t.o.Env.Now(), make([]*waitpb.Wait, 0, t.waiters.Len())
	for w := range t.all {
		if q := w.queue; w.asleep() && q.lock.Start != w.request.Start {
			waits = append(waits, &waitpb.Wait{
				Waiter: w.request.Start, Holder: q.lock.Start, Key: q.key.User, Tag: w.request.Tag, WaitedMicros: now.Sub(w.began).Microseconds(),
			})
		}
	}
	return waits
}

// Close ends all waits with err, and all later ones at once. The tasks end soon after.
func (t *Table) Close(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = err
	t.end(err, func(*Waiter) bool { return true })
	if t.reporter.cancel != nil {
		t.reporter.cancel()
	}
}

// Busy reports whether a task of the table still runs.
func (t *Table) Busy() bool { return t.tasks.Load() > 0 }

// all yields the waiters. REQUIRES: t.mu.
func (t *Table) all(yield func(*Waiter) bool) {
	for e := t.waiters.Front(); e != nil && yield(e.Value.(*Waiter)); {
		e = e.Next()
	}
}

// end ends some waits with an error. REQUIRES: t.mu.
func (t *Table) end(err error, which func(*Waiter) bool) {
	for w := range t.all {
		if which(w) {
			w.end(err)
		}
	}
}

func (t *Table) start(task func()) {
	t.tasks.Add(1)
	t.o.Env.Go(func() {
		defer t.tasks.Add(-1)
		task()
	})
}

// after calls f with t.mu held when d has passed.
func (t *Table) after(d time.Duration, f func()) {
	t.start(func() {
		_ = t.o.Env.Sleep(context.Background(), d) // that context never ends
		t.mu.Lock()
		defer t.mu.Unlock()
		f()
	})
}
