package topology

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/btree"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/proto/topologypb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// MaxWatchers limits the streams and long polls of a feed.
const MaxWatchers = 10_000

// tickEvery is the interval of Tick, and so the longest delay of a change of a store's health.
const tickEvery = time.Second

// limits holds the limits that tests lower.
type limits struct {
	ringChanges, ringBytes int
	messageBytes           int           // a message ends with the change that reaches this size
	progressEvery          time.Duration // of a watcher without changes
}

var defaultLimits = limits{ringChanges: 1 << 14, ringBytes: 8 << 20, messageBytes: 32 << 10, progressEvery: 5 * time.Second}

// Options configures a Feed.
type Options struct {
	KV     storage.KV  // guarded by the term's leader key
	Valid  func() bool // whether the term still lasts
	Began  time.Time   // of the term, by the clock of timestamps
	Env    env.Env     // the model's
	Logger *slog.Logger
}

// Feed holds the changes of one term.
type Feed struct {
	o      Options
	term   context.Context
	limits limits
	model  *cluster.Cluster
	bound  *storage.Bound // only for Tick

	// Writers take mu while they hold the lock of the model or of the coordinator.
	mu      sync.Mutex
	ring    *ring
	objects *btree.BTreeG[object] // all but the regions, which the model has

	alarms    *alarms
	snapshots snapshots
	budget    budget
	watchers  atomic.Int64
}

// Open returns the feed of a new term, which ends with ctx. The caller loads the model with the
// feed's Observer, passes it to Attach, and then calls Run.
func Open(ctx context.Context, o Options) (*Feed, error) { return open(ctx, o, defaultLimits) }

func open(ctx context.Context, o Options, l limits) (*Feed, error) {
	first, bound, err := firstRevision(ctx, o.KV, o.Began)
	if err != nil {
		return nil, err
	}
	f := &Feed{
		o: o, term: ctx, limits: l, bound: bound, ring: newRing(first, l.ringChanges, l.ringBytes),
		objects: btree.NewG(16, func(a, b object) bool { return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.id, b.id)) < 0 }),
		alarms:  newAlarms(), budget: newBudget(),
	}
	return f, nil
}

// Observer returns the observer that publishes the model's changes.
func (f *Feed) Observer() cluster.Observer {
	return cluster.Observer{Store: f.storeChanged, Region: f.regionChanged}
}

// Attach gives the feed its model, and publishes the stores that were loaded.
func (f *Feed) Attach(model *cluster.Cluster) {
	f.model = model
	f.checkStores()
}

// Run wakes watchers and calls Tick until ctx ends.
func (f *Feed) Run(ctx context.Context) {
	var waking sync.WaitGroup
	defer waking.Wait()
	waking.Go(func() { f.alarms.run(ctx) })
	for env.AwaitTick(ctx, env.Real(), tickEvery) == nil {
		f.Tick(ctx)
	}
}

// Tick does what depends on the time alone. Calls must not overlap.
func (f *Feed) Tick(ctx context.Context) {
	f.checkStores()
	f.snapshots.expire(f.o.Env.Now())
	if err := f.reserve(ctx); err != nil && ctx.Err() == nil {
		f.o.Logger.Warn("cannot reserve revisions of the topology, trying again", "err", err)
	}
}

// Revision returns the revision of the newest change.
func (f *Feed) Revision() uint64 { return f.ring.head.Load() }

// AfterEnd is context.AfterFunc for the end of the term.
func (f *Feed) AfterEnd(do func()) (stop func() bool) { return context.AfterFunc(f.term, do) }

// Watchers returns the number of watchers.
func (f *Feed) Watchers() int { return int(f.watchers.Load()) }

// checkStores publishes the stores whose health has changed with time.
func (f *Feed) checkStores() {
	known, _ := f.copyObjects()
	now := f.o.Env.Now()
	for _, s := range f.model.Stores() {
		o := storeObject(s.Meta.Id, s, now)
		if old, _ := known.Get(o); !sameStore(old.store, o.store) {
			f.model.WithView(func(v *cluster.View) { f.storeChanged(o.id, v.Store(o.id)) }) // s may be out of date by now
		}
	}
}

// copyObjects returns all objects but the regions, and their revision. The tree copies on write.
func (f *Feed) copyObjects() (*btree.BTreeG[object], uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.objects.Clone(), f.Revision()
}

func (f *Feed) storeChanged(id uint64, s *cluster.Store) {
	o := storeObject(id, s, f.o.Env.Now())
	f.publishUnless(o, func(old object) bool { return sameStore(old.store, o.store) })
}

func (f *Feed) regionChanged(id uint64, r *cluster.Region) {
	c := &change{object: regionObject(id, r)}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.append(c)
}

// OperatorChanged publishes an operator that has begun, completed a step or ended.
func (f *Feed) OperatorChanged(r operator.Record) { f.publishUnless(operatorObject(r), nil) }

// SettingsChanged publishes the settings in force.
func (f *Feed) SettingsChanged(s *settings.Settings) { f.publishUnless(settingsObject(s), nil) }

// PlanChanged publishes the JSON of a value as the state of the plan, unless that is the same as
// before. The caller must order its calls like its changes, and may hold a lock for that.
func (f *Feed) PlanChanged(plan any) {
	text, err := json.Marshal(plan)
	if err != nil {
		f.o.Logger.Error("cannot show the plan to watchers", "err", err)
		return
	}
	o := object{kind: topologypb.Kind_PLAN, size: overhead + len(text), document: func() ([]byte, error) { return text, nil }}
	f.publishUnless(o, func(old object) bool {
		before, _ := old.document() // a plan is encoded already
		return bytes.Equal(before, text)
	})
}

// publishUnless publishes an object other than a region, unless same accepts its earlier state.
// same may be nil.
func (f *Feed) publishUnless(o object, same func(old object) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	old, known := f.objects.Get(o)
	switch {
	case known && same != nil && same(old), !known && o.removed:
		return
	case o.removed:
		f.objects.Delete(o)
	default:
		f.objects.ReplaceOrInsert(o)
	}
	f.append(&change{object: o})
}

// append gives a change its revision. REQUIRES: f.mu.
func (f *Feed) append(c *change) {
	f.ring.append(c)
	f.alarms.raise(c.kind)
}
