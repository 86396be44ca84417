package placement

// Plan is what the checker must know of a plan. The zero value means that there is none.
type Plan struct {
	// Drains has the stores that the plan removes, each with the store that replaces it, or 0.
	Drains map[uint64]uint64

	// Running means that the plan makes its own moves, so that each replica moves once. The checker
	// then repairs only what does not follow from the plan.
	Running bool

	// FormerReplicas is the number of replicas before a running plan.
	FormerReplicas int

	// KeepsLearners means that a new leader has not yet taken over the moves that the last one began.
	KeepsLearners bool
}

// Moves reports whether the replicas on a store are left to a running plan.
func (p *Plan) Moves(store uint64) bool {
	_, drained := p.Drains[store]
	return drained && p.Running
}
