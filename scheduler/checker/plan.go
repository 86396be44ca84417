package checker

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
)

// planned reports whether a plan changes the number of replicas, and a region with so many
// voters is on its way.
func (e *examination) planned(voters int) bool {
	return e.Plan.Active && min(e.Plan.FormerReplicas, e.Replicas) <= voters && voters <= max(e.Plan.FormerReplicas, e.Replicas)
}

// leftOver returns the fault of a replica on a store that a plan drains, if its region has a
// surplus. Removing another replica would only cause one more move.
func (e *examination) leftOver(p *metapb.Peer) string {
	if e.Plan.Active && len(e.goal.Voters) > max(e.Plan.FormerReplicas, e.Replicas) && e.LeftToPlan(e.Store(p.StoreId)) {
		return "offline"
	}
	return ""
}

// followsFromPlan reports whether a move to a better location is a plan's business, because the plan
// has changed one of the stores.
func (e *examination) followsFromPlan(to uint64) bool {
	return e.Plan.Active && (e.Plan.Admitted[to] || e.Plan.Relabeled[to] ||
		slices.ContainsFunc(e.goal.Voters, func(id uint64) bool { return e.Plan.Relabeled[id] }))
}
