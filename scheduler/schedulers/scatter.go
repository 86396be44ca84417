package schedulers

import (
	"cmp"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
)

// Scatter spreads a group of regions, which will get their data and traffic together. It gives each
// store an equal share of the group's replicas and leaders, as far as the labels allow. The zero value
// is an empty group.
type Scatter struct {
	replicas, leaders map[uint64]int // of the regions placed so far, by store
}

// Goal returns the placement of the group's next region, and reports whether that is a change.
func (g *Scatter) Goal(f *placement.Forecast, r *cluster.Region) (goal operator.Goal, change bool) {
	goal = operator.GoalOf(r)
	if r.Leader == nil || r.Joint() {
		return goal, false
	}
	if g.replicas == nil {
		g.replicas, g.leaders = make(map[uint64]int), make(map[uint64]int)
	}
	for i, from := range goal.Voters {
		goal.Voters[i] = g.store(f, r, from, placement.Without(goal.Voters, from))
		g.replicas[goal.Voters[i]]++
		change = change || goal.Voters[i] != from
	}
	goal.Leader = g.leader(f, r, goal.Voters)
	g.leaders[goal.Leader]++
	return goal, change || goal.Leader != 0 && !r.LeadsOn(goal.Leader)
}

// store returns the store with the fewest of the group's replicas that can replace one. The replica
// stays in a tie, unless its store has clearly more bytes.
func (g *Scatter) store(f *placement.Forecast, r *cluster.Region, from uint64, others []uint64) uint64 {
	best, apart := from, f.Apart(f.Store(from), others)
	for _, s := range f.Stores {
		id := s.Meta.Id
		order := cmp.Compare(g.replicas[id], g.replicas[best])
		if order == 0 && (best != from || f.ExpectedBytes(from)-f.ExpectedBytes(id) > 2*f.Weight(r)) {
			order = cmp.Compare(f.ExpectedBytes(id), f.ExpectedBytes(best))
		}
		if order < 0 && !slices.Contains(others, id) && f.Fit(r, id) == nil && f.Apart(s, others) >= apart &&
			f.Isolated(id, others) == nil && f.ZoneGain(id, others) >= f.ZoneGain(from, others) &&
			f.Free(s, 0) >= min(placement.LowSpace, f.Free(cmp.Or(f.Store(from), s), 0)-placement.Alike) {
			best = id
		}
	}
	return best
}

// leader returns the store in the most preferred zone that has the fewest of the group's leaders, or 0.
// The leader stays in a tie.
func (g *Scatter) leader(f *placement.Forecast, r *cluster.Region, stores []uint64) (best uint64) {
	for _, id := range stores {
		fit := f.FitToLead(r, id) == nil || r.Pending(r.Peer(id)) && f.CannotLead(id) == "" // new parts catch up at once
		order := cmp.Or(f.LeaderRank(r, id)-f.LeaderRank(r, best), g.leaders[id]-g.leaders[best])
		if fit && (best == 0 || order < 0 || order == 0 && r.LeadsOn(id)) {
			best = id
		}
	}
	return best
}
