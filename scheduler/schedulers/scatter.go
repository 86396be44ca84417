package schedulers

import (
	"slices"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
)

// worthwhile is the smallest difference in regions between two stores that justifies a
// move. With less, the stores would only swap their counts.
const worthwhile = 2

// Scatter spreads a group of regions. It gives each store an equal share of the group's
// leaders, and moves replicas to stores with fewer regions. It counts from its initial
// view plus its own moves.
type Scatter struct {
	v       *cluster.View
	leaders map[uint64]int // of the group, by store
	moved   map[uint64]int // the group's net change of replicas, by store
}

// NewScatter begins a group.
func NewScatter(v *cluster.View) *Scatter {
	return &Scatter{v: v, leaders: make(map[uint64]int), moved: make(map[uint64]int)}
}

// Goal returns the placement of the group's next region, and reports whether that is a change.
func (s *Scatter) Goal(r *cluster.Region) (goal operator.Goal, change bool) {
	goal = operator.GoalOf(r)
	if r.Leader == nil || r.Joint() {
		return goal, false
	}
	for range len(goal.Voters) {
		from, to := s.fullest(goal.Voters), placement.Best(s.v, r, s.more, goal.Voters...)
		if to == 0 || s.weight(from)-s.weight(to) < worthwhile {
			break
		}
		goal.Voters[slices.Index(goal.Voters, from)] = to
		s.moved[from]--
		s.moved[to]++
		change = true
	}
	goal.Leader = s.leader(r, goal.Voters)
	s.leaders[goal.Leader]++
	return goal, change || goal.Leader != r.Leader.StoreId
}

func (s *Scatter) weight(store uint64) int { return s.v.Tally(store).Regions + s.more(store) }

func (s *Scatter) more(store uint64) int { return s.moved[store] }

func (s *Scatter) fullest(stores []uint64) (fullest uint64) {
	for _, store := range stores {
		if fullest == 0 || s.weight(store) > s.weight(fullest) {
			fullest = store
		}
	}
	return fullest
}

// leader returns the store with the fewest of the group's leaders. The current leader wins a tie.
func (s *Scatter) leader(r *cluster.Region, stores []uint64) (best uint64) {
	if slices.Contains(stores, r.Leader.StoreId) {
		best = r.Leader.StoreId
	}
	for _, store := range stores {
		if s.v.Health(store) == cluster.Up && (best == 0 || s.leaders[store] < s.leaders[best]) {
			best = store
		}
	}
	return best
}
