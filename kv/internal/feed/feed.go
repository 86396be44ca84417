package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/closedtime"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
)

// Errors of a watch. It can also end with *request.Invalid, *request.TooOld, or an error of the engine,
// of Watcher.Admit or of Options.Since.
var (
	ErrFull     = errors.New("the store serves too many watches")
	ErrHeldBack = errors.New("a member of the cluster runs a release without watches; upgrade all schedulers, and the stores that flotilla status names")
	ErrKind     = errors.New("the cluster holds raw keys of API V1; watch them as such")
)

// ClosedTimes is implemented by *closedtime.Keeper.
type ClosedTimes interface {
	Replica(region uint64) (_ closedtime.Replica, found bool)
	Hurry(store uint64)
}

// Options configure a Feed.
type Options struct {
	Notes    *Notes
	Backend  backend.Backend
	Closed   ClosedTimes
	Replicas closedtime.Replicas
	Locks    *memlock.Table

	// Now returns a new timestamp from the scheduler.
	Now func(context.Context) (uint64, error)

	// Since makes the cluster record the deletions of ranges, and returns the time since which it does.
	// It returns 0 if older members prevent that. Every step calls it, because the time rises when
	// the cluster has lost data.
	Since func(context.Context) (uint64, error)

	// Room reports whether there is memory for another page of a scan, or of notes. It may be nil.
	Room func(scan bool) bool

	Env     env.Env               // nil: the real one
	Metrics prometheus.Registerer // may be nil
	Limits  Limits
}

// Limits bound the work and the memory of a Feed. A zero field has its default.
type Limits struct {
	Watches    int // 10,000
	RangeBytes int // for the parts of all watches, of which one may take a quarter; 64 MiB
	PageBytes  int // of a response, which exceeds it by at most two changes; 256 KiB
	PageKeys   int // that a scan looks at in one view; 8,192
	Scans      int // pages that are scanned at one time; 1
}

// Feed serves the watches of one store. Its methods are safe for concurrent use.
type Feed struct {
	o       Options
	metrics *metrics
	regions regions

	scanning   atomic.Int64 // pages
	watches    atomic.Int64
	rangeBytes budget
}

// New returns a Feed without watches.
func New(o Options) *Feed {
	if o.Env == nil {
		o.Env = env.Real()
	}
	if o.Room == nil {
		o.Room = func(bool) bool { return true }
	}
	l := &o.Limits
	l.Watches, l.RangeBytes = cmp.Or(l.Watches, 10_000), cmp.Or(l.RangeBytes, 64<<20)
	l.PageBytes, l.PageKeys = cmp.Or(l.PageBytes, 256<<10), cmp.Or(l.PageKeys, 8192)
	l.Scans = max(l.Scans, 1)
	return &Feed{o: o, metrics: newMetrics(o.Metrics), regions: regions{replicas: o.Replicas}}
}

// Access is what a watcher may see of a region.
type Access int

// The results of Watcher.Admit.
const (
	Readable Access = iota
	Empty           // the region appears to have no keys
	Later           // it cannot be decided now
)

// Watcher describes the client of a watch.
type Watcher struct {
	Raw     bool
	Encoded bool   // the raw keys are stored like transactional ones, as in API V2
	User    string // leaves a part of Limits.RangeBytes to other users; may be empty

	// Admit is called for every region in every step, and before every page. It must not block. An error
	// ends the watch. With nil, everything is readable.
	Admit func(*metapb.Region) (Access, error)
}

// Open returns a watch without ranges. The caller must call its Run, which releases it.
func (f *Feed) Open(client Watcher) (*Watch, error) {
	if most := f.o.Limits.Watches; f.watches.Add(1) > int64(most) {
		f.watches.Add(-1)
		return nil, fmt.Errorf("%w: the limit is %d; let fewer watches cover wider ranges", ErrFull, most)
	}
	f.metrics.watches.Inc()
	w := &Watch{feed: f, Watcher: client, cf: engine.Write, until: unknown}
	if w.Encoded = w.Encoded || !w.Raw; w.Raw {
		w.cf = engine.Raw
	}
	if w.Admit == nil {
		w.Admit = func(*metapb.Region) (Access, error) { return Readable, nil }
	}
	return w, nil
}
