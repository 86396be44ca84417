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
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/closedtime"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
)

// Errors of a watch. It can also end with *request.Invalid, *request.TooOld, or an error of the
// engine, of Watcher.Admit, of Uptime, of Options.CollectPoint or of Options.TrackDeletions.
var (
	ErrFull      = errors.New("the store serves too many watches")
	ErrWrongKind = errors.New("the cluster holds raw keys of API V1; watch them as such")
)

// ClosedTimes is implemented by *closedtime.Keeper.
type ClosedTimes interface {
	// Replica returns this store's replica of a region, with its closed time.
	Replica(region uint64) (_ closedtime.Replica, found bool)

	// Hurry asks for new closed times of the regions that a store leads, ahead of the next round.
	Hurry(store uint64)
}

// Options configure a Feed.
type Options struct {
	Buffer   *ChangeBuffer // must follow the engine that Backend reads
	Backend  backend.Backend
	Closed   ClosedTimes
	Replicas closedtime.Replicas
	Locks    *memlock.Table
	Uptime   Uptime // may be nil

	// Now returns a new timestamp from the scheduler.
	Now func(context.Context) (uint64, error)

	// RestartedAt returns a timestamp that was allocated after the store's process started. It is
	// called only after Now has succeeded. It is nil if the store has no data from an earlier
	// process.
	RestartedAt func() uint64

	// TrackDeletions returns the time since which the cluster records range deletions. Every step
	// calls it, because the time rises when the cluster has lost data.
	TrackDeletions func(context.Context) (since uint64, _ error)

	// CollectPoint asks for the latest time up to which garbage may be collected in any region. A later
	// floor is that of a recovery. If it is nil, no floor is.
	CollectPoint func(context.Context) (uint64, error)

	// HasCapacity reports whether there is memory for another page, from a scan or from the buffer.
	// It may be nil.
	HasCapacity func(scan bool) bool

	Env     env.Env               // nil: the real one
	Metrics prometheus.Registerer // may be nil
	Limits  Limits
}

// Limits bound the work and the memory of a Feed. A zero field has the default in parentheses.
type Limits struct {
	Watches    int // open watches (10,000)
	RangeBytes int // memory for the spans of all watches, of which one may take a quarter (64 MiB)
	PageBytes  int // size of a response, which exceeds it by at most two changes (256 KiB)
	PageKeys   int // keys that a scan examines in one view (8,192)
	Scans      int // pages that are scanned at one time (1)
}

// Feed serves the watches of one store. Its methods are safe for concurrent use.
type Feed struct {
	opts    Options
	metrics *metrics
	regions regionIndex

	// The current use of Limits.Scans, Limits.Watches and Limits.RangeBytes.
	scans      atomic.Int64
	watches    atomic.Int64
	rangeBytes budget
}

// New returns a Feed without watches.
func New(o Options) *Feed {
	if o.Env == nil {
		o.Env = env.Real()
	}
	if o.HasCapacity == nil {
		o.HasCapacity = func(bool) bool { return true }
	}

	l := &o.Limits
	l.Watches = cmp.Or(l.Watches, 10_000)
	l.RangeBytes = cmp.Or(l.RangeBytes, 64<<20)
	l.PageBytes = cmp.Or(l.PageBytes, 256<<10)
	l.PageKeys = cmp.Or(l.PageKeys, 8192)
	l.Scans = max(l.Scans, 1)

	return &Feed{opts: o, metrics: newMetrics(o.Metrics), regions: regionIndex{replicas: o.Replicas}}
}

// Access is what a watcher may see of a region.
type Access int

// The results of Watcher.Admit.
const (
	Readable  Access = iota
	Empty            // the region appears to have no keys
	Undecided        // the watch asks again in its next step
)

// Watcher describes the client of a watch.
type Watcher struct {
	Raw     bool   // it watches raw keys instead of transactional ones
	Encoded bool   // the raw keys are stored like transactional ones, as in API V2
	User    string // whose share of Limits.RangeBytes the watch uses; may be empty

	// ClockTime is a mark that the client has not got from the cluster, so it may lie in an outage.
	ClockTime uint64

	// Admit is called for every region in every step, and before every page. It must not block. An
	// error ends the watch. With nil, everything is readable.
	Admit func(*metapb.Region) (Access, error)

	// Hidden returns the range around a stored key that is Empty, and whose regions the client must
	// not learn. It must not block, and may be nil.
	Hidden func(key []byte) (from, to []byte, found bool)
}

// Open returns a watch without ranges. The caller must call its Run, which releases it.
func (f *Feed) Open(client Watcher) (*Watch, error) {
	if limit := f.opts.Limits.Watches; f.watches.Add(1) > int64(limit) {
		f.watches.Add(-1)
		return nil, fmt.Errorf("%w: the limit is %d; let fewer watches cover wider ranges", ErrFull, limit)
	}
	f.metrics.watches.Inc()

	w := &Watch{Watcher: client, feed: f, buffer: f.opts.Buffer, until: infinity}
	if w.Raw {
		w.cf = engine.Raw
	} else {
		w.cf = engine.Write
		w.Encoded = true
	}
	if w.Admit == nil {
		w.Admit = func(*metapb.Region) (Access, error) { return Readable, nil }
	}
	if w.Hidden == nil {
		w.Hidden = func([]byte) (_, _ []byte, found bool) { return nil, nil, false }
	}
	return w, nil
}
