package lifecycle

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// maxJobs limits the running jobs of drops.
const maxJobs = 4

// Machine takes reservations, creations and drops through their steps. The zero value is ready for
// Observe. It is not safe for concurrent use.
type Machine struct {
	reservation *progress
	keyspaces   map[uint32]*progress
	running     []*Job
}

// progress is what has been done in one state.
type progress struct {
	state   string
	since   uint64 // a revision that has the state, as have all later ones
	erased  bool
	fence   fence
	job     *Job
	failure string // of the last job
}

// in returns the progress in the state that a revision has.
func (p *progress) in(state string, revision uint64) *progress {
	if p != nil && p.state == state {
		return p
	}
	return &progress{state: state, since: revision, fence: fence{}}
}

// Observe must be called with every revision of the catalog.
func (m *Machine) Observe(c *keyspace.Catalog) {
	m.reservation = m.reservation.in(string(c.Reservation), c.Revision)
	next := make(map[uint32]*progress)
	for i := range c.Keyspaces {
		if k := &c.Keyspaces[i]; k.State != keyspace.Enabled {
			next[k.ID] = m.keyspaces[k.ID].in(string(k.State), c.Revision)
		}
	}
	m.keyspaces = next
}

// Plan is what to do next. Its jobs must be run. The rest is decided again if it is not carried out.
type Plan struct {
	Splits [][]byte // ascending bounds
	Jobs   []*Job
	Waits  map[uint32]string // what each creation and drop waits for

	Catalog *keyspace.Catalog // nil if it stays as it is; it still has the old revision
	Events  []string          // describe the change
	Undone  *NotEmpty         // why the change undoes the reservation, if it does
}

// round is one call of Next.
type round struct {
	*Machine
	World
	plan Plan
}

// Next decides the next steps. REQUIRES: w.Index has the catalog that was observed last.
func (m *Machine) Next(w World) Plan {
	m.running = slices.DeleteFunc(m.running, func(j *Job) bool { return !j.ended.IsZero() })
	r := &round{m, w, Plan{Waits: make(map[uint32]string)}}
	reserving := r.reserve()
	for i := range w.Index.Keyspaces {
		k, waits := &w.Index.Keyspaces[i], ""
		switch {
		case k.State == keyspace.Tombstone:
		case k.V2() && w.Index.Reservation != keyspace.Reserved:
			waits = reserving
		case k.State == keyspace.Creating:
			waits = r.create(k)
		default:
			r.split(k.Ranges()) // a merge or an unsafe recovery may have removed a bound
			r.markFull(k)
			waits = r.drop(k)
		}
		if waits != "" {
			r.plan.Waits[k.ID] = waits
		}
	}
	slices.SortFunc(r.plan.Splits, bytes.Compare)
	r.plan.Splits = slices.CompactFunc(r.plan.Splits, bytes.Equal)
	return r.plan
}

// edit returns the next catalog.
func (r *round) edit() *keyspace.Catalog {
	if r.plan.Catalog == nil {
		r.plan.Catalog = r.Index.Clone()
	}
	return r.plan.Catalog
}

func (r *round) notef(format string, args ...any) {
	r.plan.Events = append(r.plan.Events, fmt.Sprintf(format, args...))
}

func (r *round) markFull(k *keyspace.Keyspace) {
	is := full(k, r.Sizes[k.ID])
	if is == k.Full || k.State == keyspace.Archived {
		return
	}
	r.edit().WithID(k.ID).Full = is
	if is {
		r.notef("keyspace %s has exceeded its quota of %d bytes, and refuses puts", k.Name, k.Quota.Bytes)
	} else {
		r.notef("keyspace %s is below its quota, and accepts puts again", k.Name)
	}
}

// The steps below return what they wait for, or "" when they are done.

const awaitsSplits = "its regions are being split"

func (r *round) split(ranges []keyspace.Range) (waits string) {
	if missing := r.missingBounds(ranges); len(missing) > 0 {
		r.plan.Splits = append(r.plan.Splits, missing...)
		return awaitsSplits
	}
	return ""
}

// separate gives new ranges their own regions. Stores must know the kind of data before they split.
func (r *round) separate(since uint64, ranges []keyspace.Range) (waits string) {
	if waits = r.unconfirmed(ranges, since, runningStores); waits != "" {
		return waits
	}
	return r.split(ranges)
}

func (r *round) reserve() (waits string) {
	p, ranges := r.reservation, ReservedRanges()
	switch r.Index.Reservation {
	case keyspace.Unreserved:
	case keyspace.Splitting:
		if waits = r.separate(p.since, ranges); waits == "" {
			r.edit().Reservation = keyspace.Closed
		}
	case keyspace.Closed:
		if waits = cmp.Or(r.split(ranges), r.unconfirmed(ranges, p.since, everyStore)); waits != "" {
			p.fence, p.job = fence{}, nil
			return waits
		}
		if r.plan.Undone, waits = r.check(p, Job{Action: CheckUnused, Ranges: ranges}); r.plan.Undone != nil {
			unreserve(r.edit())
			r.notef("the ranges of API V2 have keys, so their reservation and the new keyspaces are undone")
		} else if waits == "" {
			r.edit().Reservation = keyspace.Reserved
			r.notef("the ranges of API V2 are reserved")
		}
	case keyspace.Reserved:
		r.split(ranges)
	}
	return waits
}

func (r *round) create(k *keyspace.Keyspace) (waits string) {
	if waits = r.separate(max(r.keyspaces[k.ID].since, r.reservation.since), k.Ranges()); waits != "" {
		return waits
	}
	if regions, _ := r.regions(k.Ranges()); slices.ContainsFunc(regions, func(r *cluster.Region) bool { return r.Leader == nil }) {
		return awaitsRegions // some clients fail on a region without a leader
	}
	enter(r.edit().WithID(k.ID), keyspace.Enabled, r.Now)
	r.notef("keyspace %s is ready", k.Name)
	return ""
}

func (r *round) drop(k *keyspace.Keyspace) (waits string) {
	switch p := r.keyspaces[k.ID]; {
	case k.State == keyspace.Disabled && k.DropAt != 0 && k.DropAt <= r.Now.Unix():
		if waits = r.unconfirmed(k.Ranges(), p.since, everyStore); waits == "" {
			enter(r.edit().WithID(k.ID), keyspace.Archived, r.Now)
			r.notef("keyspace %s is archived, and its data is being deleted", k.Name)
		}
	case k.State == keyspace.Archived:
		if waits = r.erase(p, k); waits == "" {
			bury(r.edit(), r.edit().WithID(k.ID), r.Now)
			r.notef("the data of keyspace %s is deleted, and its name is free", k.Name)
		}
	}
	return waits
}

func (r *round) erase(p *progress, k *keyspace.Keyspace) (waits string) {
	// A replacement scheduler must not enable a keyspace that is partly deleted.
	if waits = r.unconfirmed(k.Ranges(), p.since, runningStores); waits != "" {
		return waits
	}
	if !p.erased {
		if _, waits = r.run(p, Job{Action: Erase, V2: k.V2(), Ranges: k.Ranges()}); waits != "" {
			return waits
		}
		p.erased, p.job = true, nil
	}
	if k.V2() { // its id is never used again
		return ""
	}
	found, waits := r.check(p, Job{Action: CheckErased, Ranges: k.Ranges()})
	if found != nil {
		p.erased, p.job, p.fence = false, nil, fence{}
		return "a delayed write is being deleted"
	}
	return waits
}

// check stops the requests that are under way, and then looks for a key.
func (r *round) check(p *progress, j Job) (found *NotEmpty, waits string) {
	if p.job == nil {
		if splits, done := p.fence.advance(&r.World, j.Ranges); !done {
			r.plan.Splits = append(r.plan.Splits, splits...)
			return nil, awaitsSplits
		}
	}
	return r.run(p, j)
}

// run starts a job, and repeats it until it has a result.
func (r *round) run(p *progress, j Job) (found *NotEmpty, waits string) {
	due := p.job == nil
	if !due && !p.job.ended.IsZero() {
		if p.job.err == nil || errors.As(p.job.err, &found) {
			p.failure = ""
			return found, ""
		}
		p.failure, due = "; the last attempt failed: "+p.job.err.Error(), r.View.Now.Sub(p.job.ended) >= retryAfter
	}
	if due && (len(r.running) < maxJobs || p == r.reservation) {
		j.Kind = r.Index.Kind
		p.job, r.running, r.plan.Jobs = &j, append(r.running, &j), append(r.plan.Jobs, &j)
	}
	if j.Action == Erase {
		return nil, "its data is being deleted" + p.failure
	}
	return nil, "its ranges are being checked for keys" + p.failure
}
