package placement

import "github.com/flotillakv/flotilla/scheduler/cluster"

// Plan is what the checker must know of a plan. The zero value means that there is none.
type Plan struct {
	// Drains has the stores that the plan removes, each with the store that replaces it, or 0.
	Drains map[uint64]uint64

	// Active means that the plan makes its own moves, so that each replica moves once. The checker
	// then repairs only what does not follow from the plan. The other fields count only in that case.
	Active bool

	Halted              bool // it is paused or stopped
	Admitted, Relabeled map[uint64]bool
	FormerReplicas      int

	// KeepsLearners means that a new leader has not yet taken over the moves that the last one began.
	KeepsLearners bool
}

// LeftToPlan reports whether only a plan moves the replicas off a store. Those of a store that is down
// need repair, and do not wait for a plan that is halted.
func (f *Forecast) LeftToPlan(s *cluster.Store) bool {
	if !f.Plan.Active || s == nil || !s.Leaving() {
		return false
	}
	_, drained := f.Plan.Drains[s.Meta.Id]
	return drained && (!f.Plan.Halted || s.Health(f.Now) == cluster.Up)
}
