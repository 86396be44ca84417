package plan

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
)

// Name is the author of a plan's operators.
const Name = "plan"

// A Move changes the replicas of the keys in one range, with one operator. It is immutable.
type Move struct {
	Region *metapb.Region // only its id, range and version count
	Voters []uint64       // before the move
	Size   int64          // of one replica
	Sender uint64         // the store that led the region

	// Add[i] replaces Remove[i]. Either list may be longer than the other.
	Remove, Add []uint64
}

// difference returns the stores that are only in the first list, and those only in the second.
func difference(before, after []uint64) (remove, add []uint64) {
	for _, id := range before {
		if !slices.Contains(after, id) {
			remove = append(remove, id)
		}
	}
	for _, id := range after {
		if !slices.Contains(before, id) {
			add = append(add, id)
		}
	}
	return remove, add
}

// pair orders the stores so that each is paired with its named replacement, or else with the closest.
func (m *Move) pair(f *placement.Forecast) {
	distance := func(from, to uint64) int64 {
		if f.Plan.Drains[from] == to {
			return -1
		}
		return f.Apart(f.Store(to), []uint64{from})
	}
	for n := range min(len(m.Remove), len(m.Add)) {
		from, to := n, n
		for i := n; i < len(m.Remove); i++ {
			for j := n; j < len(m.Add); j++ {
				if distance(m.Remove[i], m.Add[j]) < distance(m.Remove[from], m.Add[to]) {
					from, to = i, j
				}
			}
		}
		m.Remove[n], m.Remove[from] = m.Remove[from], m.Remove[n]
		m.Add[n], m.Add[to] = m.Add[to], m.Add[n]
	}
}

// Pairs returns the stores between which each replica moves. The first is 0 for an additional
// replica, and the second for one that is deleted.
func (m *Move) Pairs() [][2]uint64 {
	pairs := make([][2]uint64, max(len(m.Remove), len(m.Add)))
	for i, id := range m.Remove {
		pairs[i][0] = id
	}
	for i, id := range m.Add {
		pairs[i][1] = id
	}
	return pairs
}

// AddTo counts the move in an amount of work.
func (m *Move) AddTo(w *admin.PlanWork) {
	w.Regions, w.Replicas, w.Bytes = w.Regions+1, w.Replicas+len(m.Add), w.Bytes+m.Size*int64(len(m.Add))
}

// Operator returns the operator that makes the move in a region. REQUIRES: the region has a leader
// and m.Voters.
func (m *Move) Operator(f *placement.Forecast, r *cluster.Region, newID func() (uint64, error)) (*operator.Operator, error) {
	staying, _ := difference(m.Voters, m.Remove)
	goal := operator.Goal{Voters: slices.Concat(staying, m.Add)}
	if slices.Contains(m.Remove, r.Leader.StoreId) {
		goal.Leader = f.NextLeader(r, goal.Voters, nil)
	}
	if err := f.KeepsIsolated(r, goal.Voters); err != nil { // the level may be newer than the move
		return nil, err
	}

	goal.Voters, goal.Leader = f.ByZone(r, goal.Voters, goal.Leader)
	o, err := operator.Build(f.View, "planned-move", r, goal, newID)
	if err != nil {
		return nil, err
	}
	for _, id := range m.Add {
		if learner := r.Peer(id); learner != nil { // it exists already, so this step only waits for its copy
			o.Steps = slices.Insert(o.Steps, 0, operator.Step(&operator.AddLearner{Peer: learner}))
		}
	}
	o.Origin, o.By = operator.Balance, Name
	return o, nil
}
