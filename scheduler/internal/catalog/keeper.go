package catalog

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog/lifecycle"
	"github.com/flotillakv/flotilla/scheduler/load"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// ErrUnknown means that this member does not know the catalog. Callers must not assume an empty one.
var ErrUnknown = errcode.New(errcode.Unavailable, "the scheduler does not know the keyspaces and rights yet, and waits for the other members or for the stores' copies: see flotilla status")

// writeTimeout limits a change once it has begun.
const writeTimeout = 10 * time.Second

// Options connects a Keeper to one term.
type Options struct {
	KV      storage.KV // guarded by the term's leader key
	Cluster *cluster.Cluster

	// OlderMember returns the name of a running member that lacks a feature level, or "".
	OlderMember func(ctx context.Context, level uint64) string

	Split func(v *cluster.View, bounds [][]byte, since time.Time) bool // as Coordinator.AskSplits
	Work  func(context.Context, *lifecycle.Job) error
	Loads func() *load.Loads
	Event func(ctx context.Context, kind, text string) // takes the caller from ctx

	// TimeBounds, if not nil, returns the earliest and the latest time that Clock should show. The delay
	// of a drop counts from the latest, and ends by the earliest.
	TimeBounds func() (earliest, latest time.Time)

	Clock  env.Env // gives the times in the catalog
	Env    env.Env
	Logger *slog.Logger
}

// Keeper owns the catalog during one term. It is safe for concurrent use.
type Keeper struct {
	o       Options
	term    context.Context
	began   time.Time
	current atomic.Pointer[record]
	heard   atomic.Bool   // the running stores have shown that none is ahead
	first   atomic.Int64  // running calls of EnsureDefault that have found the cluster undecided
	lost    atomic.Bool   // the last step has found no copy to adopt
	wake    chan struct{} // of Run; capacity 1
	jobs    sync.WaitGroup
	sizes   sizes

	writing *env.Slots // held from reading the catalog until its successor is stored; guards these:
	machine lifecycle.Machine
	working context.Context // of the machine's jobs
	endWork context.CancelFunc
	unsure  bool      // a write has failed, and may still take effect
	covered time.Time // since when an adoption has known all stores

	mu      sync.Mutex
	stores  map[uint64]storeState
	waits   map[uint32]string
	undone  error         // why the last reservation was undone
	changed chan struct{} // closed and replaced when the catalog or a store's state changes
}

// Open loads the catalog for a term that lasts until ctx ends.
func Open(ctx context.Context, o Options) (*Keeper, error) {
	r, err := read(ctx, o.KV)
	if err != nil {
		return nil, err
	}
	k := &Keeper{
		o: o, term: ctx, began: o.Env.Now(), wake: make(chan struct{}, 1), writing: env.NewSlots(o.Env, 1),
		stores: make(map[uint64]storeState), changed: make(chan struct{}),
	}
	k.working, k.endWork = context.WithCancel(ctx)
	k.heard.Store(!o.Cluster.Bootstrapped()) // the stores of a new cluster have no newer catalog
	k.publish(r)
	return k, k.sizes.load(ctx, o.KV)
}

// Index returns the current catalog, or ErrUnknown.
func (k *Keeper) Index() (*keyspace.Index, error) {
	r := k.current.Load()
	if r.origin != offered {
		return r.index, nil
	}
	return r.visible(!k.o.Cluster.AwaitsStores(), k.o.Cluster.Level())
}

// Now returns the time for a change of the catalog.
func (k *Keeper) Now() time.Time { return k.o.Clock.Now() }

func (k *Keeper) timeBounds() (earliest, latest time.Time) {
	if k.o.TimeBounds == nil {
		return k.Now(), k.Now()
	}
	return k.o.TimeBounds()
}

// KeepsBound implements cluster.Options.KeepsBound.
func (k *Keeper) KeepsBound(bound []byte) string {
	switch r := k.current.Load(); {
	case r.origin == offered:
		return "the scheduler does not know the keyspaces yet"
	case r.index.IsBound(bound):
		return "a keyspace begins or ends between them"
	}
	return ""
}

// Change lets edit change a copy of the catalog, and stores and publishes the result. Before that it
// puts the feature level of the result in force, unless nothing has changed. edit may be called again
// with a new copy. Change records no event.
func (k *Keeper) Change(ctx context.Context, edit func(*keyspace.Catalog) error) (*keyspace.Index, error) {
	return k.ChangeRole(ctx, func(c *keyspace.Catalog) error {
		if err := edit(c); err != nil {
			return err
		}
		return lifecycle.CheckOwnChange(k.current.Load().index.Catalog, c)
	})
}

// ChangeRole is like Change, and may also change the keyspaces and grants of a standby.
func (k *Keeper) ChangeRole(ctx context.Context, edit func(*keyspace.Catalog) error) (*keyspace.Index, error) {
	k.await(ctx, hearFor, k.upToDate)
	if err := k.writing.Acquire(ctx); err != nil {
		return nil, err
	}
	defer k.writing.Release()
	// A caller that gives up must not leave a decided cluster without its keyspace.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout)
	defer cancel()
	defer context.AfterFunc(k.term, cancel)()
	if err := k.settle(ctx); err != nil {
		return nil, err
	}
	if !k.upToDate() {
		return nil, ErrUnknown
	}
	err := k.apply(ctx, edit)
	if errors.Is(err, errDecided) {
		err = k.apply(ctx, edit)
	}
	if err != nil {
		return nil, err
	}
	return k.current.Load().index, nil
}

// apply is one attempt of Change. REQUIRES: k.writing.
func (k *Keeper) apply(ctx context.Context, edit func(*keyspace.Catalog) error) error {
	old := k.current.Load()
	c := old.index.Clone()
	if err := edit(c); err != nil || bytes.Equal(c.Encode(), old.body) {
		return err
	}
	next, err := k.successor(c)
	if err != nil {
		return err
	}
	if err := k.prepare(ctx, c); err != nil {
		return err
	}
	return k.store(ctx, next)
}

// successor checks a changed catalog, and gives it the next revision. REQUIRES: k.writing.
func (k *Keeper) successor(c *keyspace.Catalog) (*record, error) {
	if err := c.Validate(); err != nil {
		return nil, errcode.New(errcode.InvalidRequest, err.Error())
	}
	old := k.current.Load()
	c.Revision = lifecycle.NextRevision(old.stamp.Revision, old.origin != "", k.o.Clock.Now())
	next := newRecord(c, "")
	return next, lifecycle.CheckSize(old.index.Catalog, c, len(next.body))
}

// store replaces the current record. REQUIRES: k.writing.
func (k *Keeper) store(ctx context.Context, next *record) error {
	err := next.write(ctx, k.o.KV, k.current.Load())
	if k.unsure = err != nil; err == nil {
		k.publish(next)
	}
	return err
}

// settle decides the outcome of a write that has failed: it either writes the head first, or finds
// that the write has taken effect. REQUIRES: k.writing.
func (k *Keeper) settle(ctx context.Context) error {
	if !k.unsure {
		return nil
	}
	r := k.current.Load()
	err := k.store(ctx, newRecord(r.index.Catalog, r.origin))
	if errors.Is(err, storage.ErrConflict) {
		if r, err = read(ctx, k.o.KV); err == nil {
			k.unsure = false
			k.publish(r)
		}
	}
	return err
}

// publish makes a stored record the current one. REQUIRES: k.writing.
func (k *Keeper) publish(r *record) {
	if r.origin != "" { // revisions were skipped, so a prefix that a job deletes may be in use again
		k.endWork()
		k.working, k.endWork = context.WithCancel(k.term)
		k.machine = lifecycle.Machine{}
	}
	k.machine.Observe(r.index.Catalog)
	k.current.Store(r)
	k.notify()
}

// notify wakes Run and every await.
func (k *Keeper) notify() {
	k.mu.Lock()
	defer k.mu.Unlock()
	close(k.changed)
	k.changed = make(chan struct{})
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// await reports whether done holds before a limit, the end of ctx and the end of the term.
func (k *Keeper) await(ctx context.Context, limit time.Duration, done func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer context.AfterFunc(k.term, cancel)()
	for {
		k.mu.Lock()
		changed := k.changed
		k.mu.Unlock()
		if is := done(); is || ctx.Err() != nil {
			return is
		}
		select {
		case <-changed:
		case <-time.After(maxPause): // done may depend on the time, or on the health of stores
		case <-ctx.Done():
		}
	}
}
