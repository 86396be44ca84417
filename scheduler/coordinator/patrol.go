package coordinator

import (
	"context"
	"iter"

	"github.com/flotillakv/flotilla/scheduler/checker"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/verdict"
)

// patrolRegions is the number of regions that one patrol checks in the order of keys. It checks up to
// as many again on failing stores, whose regions should not wait for a walk through all others.
const patrolRegions = 128

// patroller is where the patrols have got to.
type patroller struct {
	key                []byte            // the start of the next regions
	store              uint64            // the failing store that was visited last
	leaders, followers map[uint64]uint64 // by failing store: the region that was checked last
}

// next returns the regions of one patrol.
func (p *patroller) next(v *cluster.View, failing func(*cluster.Store) bool) []*cluster.Region {
	regions := v.Scan(p.key, nil, patrolRegions)
	if p.key = nil; len(regions) == patrolRegions {
		p.key = regions[len(regions)-1].Meta.EndKey
	}
	if v.Total().Regions <= patrolRegions {
		return regions
	}
	var urgent []*cluster.Region
	take := func(last map[uint64]uint64, from func(store, after uint64) iter.Seq[*cluster.Region], most int) {
		for r := range from(p.store, last[p.store]) {
			if urgent, last[p.store] = append(urgent, r), r.ID(); len(urgent) >= most {
				return
			}
		}
	}
	if p.store = nextFailing(v, p.store, failing); p.store != 0 {
		take(p.leaders, v.Leaders, patrolRegions/2)
		take(p.followers, v.Followers, patrolRegions)
	}
	if p.store != 0 && v.Health(p.store) == cluster.Up { // a drain endangers no data, so other repairs come first
		return append(regions, urgent...)
	}
	return append(urgent, regions...)
}

// nextFailing returns the next failing store with replicas after one, or 0 if there is none.
func nextFailing(v *cluster.View, after uint64, failing func(*cluster.Store) bool) (first uint64) {
	for _, s := range v.Stores {
		switch id := s.Meta.Id; {
		case !failing(s) || v.Tally(id).Regions == 0:
		case id > after:
			return id
		case first == 0:
			first = id
		}
	}
	return first
}

// patrol asks the checker about the next regions. A repair replaces a balancing operator.
func (c *Coordinator) patrol(ctx context.Context) {
	f := c.forecast(operator.Repair)
	limit, why := f.Settings.Schedule.ReplicaScheduleLimit, new(verdict.List)
	running := c.count(checker.Name)
	var checked []uint64
	failing := func(s *cluster.Store) bool { return checker.Fault(f, s) != "" }
	for _, r := range c.patroller.next(f.View, failing) {
		if f.Held(r.ID()) && !(checker.StaysFaulty(f, r) && c.balancing(r.ID())) {
			continue
		}
		if uint64(running) >= limit {
			why.Add(0, 0, "%d repairs are running, and schedule.replica-schedule-limit is %d", running, limit)
			break
		}
		checked = append(checked, r.ID())
		o, err := checker.Check(f, r, c.newID(ctx), why)
		if o != nil {
			var to cluster.Placement
			if to, err = c.addTo(f, o); err == nil && checker.Faulty(f, r) {
				c.moves.Repair(r, to, f.Now)
			} else if err == nil {
				c.moves.Add(r, to, f.Now)
			}
			running = c.count(checker.Name)
		}
		if err != nil {
			why.Add(r.ID(), 0, "region %d is not repaired now: %v", r.ID(), err)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range checked {
		c.journal.Withdraw(checker.Name, id)
	}
	c.journal.Record(checker.Name, f.Now, why)
}

// balancing reports whether a scheduler's operator holds a region, and may be replaced. A merge may not,
// because its commands can be under way.
func (c *Coordinator) balancing(region uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	o, err := c.ctl.Find(region)
	return err == nil && o.Origin == operator.Balance && o.Also == 0
}
