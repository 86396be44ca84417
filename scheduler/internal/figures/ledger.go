package figures

import (
	"maps"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/figurespb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/heat"
	"github.com/flotillakv/flotilla/scheduler/internal/storecall"
)

// maxHistories limits the stores that have a history of their own, which takes 12 KiB each.
const maxHistories = 1000

// inTransit is how long after the end of a store its last heartbeat may arrive.
const inTransit = time.Second

// result is a store's response, or why there is none.
type result = storecall.Result[*figurespb.Response]

// ledger turns the responses of stores into their present load and their history.
type ledger struct {
	stores    map[uint64]*account
	cluster   history
	histories map[uint64]*history // by store
	ended     int64               // the step that was recorded last
}

// account is what the ledger knows of one store.
type account struct {
	err    error     // of the last call
	failed time.Time // since when the calls fail

	// The present load, when it was measured, and the response from which the next one is.
	load     *load
	measured time.Time
	outdated bool // the store has restarted or was silent since
	base     *figurespb.Response

	stepBase *figurespb.Response // the response at the end of the last step, if there was one
}

func newLedger() *ledger {
	return &ledger{stores: make(map[uint64]*account), histories: make(map[uint64]*history)}
}

func (l *ledger) account(store uint64) *account {
	if l.stores[store] == nil {
		l.stores[store] = new(account)
	}
	return l.stores[store]
}

// observe updates the present load of a store with a result that has just arrived.
func (l *ledger) observe(now time.Time, r result) {
	a := l.account(r.Store)
	if a.err == nil {
		a.failed = now
	}
	if a.err = r.Err; r.Err != nil {
		return
	}
	if a.base != nil && a.base.Run == r.Value.Run && time.Duration(r.Value.UptimeNanos-a.base.UptimeNanos) < minInterval {
		return
	}
	load := loadBetween(a.base, r.Value)
	if a.outdated = load == nil; load != nil {
		a.load, a.measured = load, now
	}
	a.base = withoutRegions(r.Value)
}

func withoutRegions(r *figurespb.Response) *figurespb.Response {
	return &figurespb.Response{
		Run: r.Run, UptimeNanos: r.UptimeNanos, Requests: r.Requests, Errors: r.Errors, ReadBytes: r.ReadBytes, WrittenBytes: r.WrittenBytes,
	}
}

// usesHeartbeats reports whether heartbeats are the only source of a store's load: it does not offer
// the call, or it still sends them although the calls fail, as behind a firewall.
func (a *account) usesHeartbeats(s *cluster.Store) bool {
	return storecall.NotOffered(a.err) || a.err != nil && s.Seen.Sub(a.failed) > inTransit
}

// endStep records a step from the observed results of the calls at its end. It returns the traffic of
// regions, and whether that is known.
//
// The cluster's load is the sum over the stores that have one, because a store that is down serves
// nothing. If a store is missing although it is up and leads regions, the sum would show a dip that
// did not happen, so the step is a gap.
func (l *ledger) endStep(step int64, v *cluster.View, results []result) (traffic []heat.Traffic, known bool) {
	gone := func(id uint64) bool { return v.Health(id) == cluster.Tombstone }
	var total *load
	complete := true
	for _, r := range results {
		if gone(r.Store) {
			continue
		}
		a, s := l.account(r.Store), v.Store(r.Store)
		load, regions := a.endStep(v, s, r)
		if load == nil && s.Answers(v.Now) && v.Tally(r.Store).Leaders > 0 {
			complete = false
		}
		total, traffic = plus(total, load), append(traffic, regions...)
		if l.histories[r.Store] == nil && len(l.histories) < maxHistories {
			l.histories[r.Store] = new(history)
		}
		if h := l.histories[r.Store]; h != nil {
			h.record(step, load)
		}
	}
	if !complete {
		total = nil
	}
	l.cluster.record(step, total)
	l.ended = step
	maps.DeleteFunc(l.stores, func(id uint64, _ *account) bool { return gone(id) })
	maps.DeleteFunc(l.histories, func(id uint64, _ *history) bool { return gone(id) })
	return traffic, total != nil
}

// endStep returns the store's load in a step, or nil, and the traffic of its regions.
func (a *account) endStep(v *cluster.View, s *cluster.Store, r result) (*load, []heat.Traffic) {
	before := a.stepBase
	a.stepBase = nil
	if r.Err != nil {
		if a.usesHeartbeats(s) && recent(v, s) {
			return fromHeartbeat(v, s)
		}
		return nil, nil
	}
	a.stepBase = withoutRegions(r.Value)
	load := loadBetween(before, r.Value)
	if load == nil {
		return nil, nil
	}
	return load, trafficOf(r.Value)
}

// recent reports whether a store's last heartbeat still describes the present.
func recent(v *cluster.View, s *cluster.Store) bool {
	return s.Answers(v.Now) && v.Now.Sub(s.Seen) <= maxInterval
}

// lastStep returns the newest step to show. A step that has just ended is not yet a gap, because the
// calls at its end may still run.
func (l *ledger) lastStep(now time.Time) int64 {
	if last := stepAt(now) - 1; l.ended == last {
		return last
	}
	return stepAt(now.Add(-2*stepTimeout)) - 1
}

// fill adds the load to the stores of f, and their total.
func (l *ledger) fill(f *admin.Figures, v *cluster.View) {
	var total *load
	for i := range f.Stores {
		shown := &f.Stores[i]
		a, s := l.account(shown.ID), v.Store(shown.ID)
		load, measured := a.load, a.measured
		present := a.err == nil && !a.outdated && v.Now.Sub(measured) <= maxInterval
		if a.err != nil {
			shown.Note = storecall.Why(a.err)
		}
		if a.usesHeartbeats(s) {
			load, _ = fromHeartbeat(v, s)
			measured, present = s.Seen, recent(v, s)
			if load != nil {
				shown.Note += "; these figures come from its heartbeats, which have no errors or durations"
			}
		}
		if load != nil {
			shown.Load, shown.AgeSeconds = load.show(), new(max(v.Now.Sub(measured), 0).Round(100*time.Millisecond).Seconds())
		}
		if present {
			total = plus(total, load)
		}
	}
	f.Total = total.show()
}
