package coordinator

import (
	"time"

	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/schedulers"
)

// maxQueued limits the regions that wait to be scattered.
const maxQueued = 100_000

// scatterQueue holds the regions of large scatters that have no operator yet. The zero value is
// empty. It is not safe for concurrent use.
type scatterQueue struct {
	order   []uint64 // the next region first
	regions map[uint64]*queued
}

// queued is a region that waits to be scattered.
type queued struct {
	group           *schedulers.Scatter
	asked, canceled time.Time
	failed, tried   time.Time // its first and its last attempt that failed
}

// push adds a region at the end. A region that waits already keeps its place.
func (q *scatterQueue) push(region uint64, x *queued) error {
	if q.regions[region] == nil {
		if len(q.order) >= maxQueued {
			return &operator.Limited{Why: "too many regions wait to be scattered"}
		}
		q.order = append(q.order, region)
	}
	if q.regions == nil {
		q.regions = make(map[uint64]*queued)
	}
	q.regions[region] = x
	return nil
}

// pop removes the first region.
func (q *scatterQueue) pop() {
	delete(q.regions, q.order[0])
	if q.order = q.order[1:]; len(q.order) == 0 {
		*q = scatterQueue{}
	}
}

// cancel keeps a region from being scattered, and reports whether it was waiting.
func (q *scatterQueue) cancel(region uint64, now time.Time) bool {
	x := q.regions[region]
	if x == nil || !x.canceled.IsZero() {
		return false
	}
	x.canceled = now
	return true
}

// record shows a region of the queue as an operator, because clients wait for a scatter by asking
// for that.
func (q *scatterQueue) record(region uint64) (o operator.Record, found bool) {
	x := q.regions[region]
	if x == nil {
		return o, false
	}
	o = operator.Record{Name: scatterName, Origin: operator.User, Region: region, Began: x.asked, Steps: []string{"wait for the regions before it"}}
	if !x.canceled.IsZero() {
		o.Status, o.Ended, o.End = operator.Canceled, x.canceled, canceledByHand
	}
	return o, true
}
