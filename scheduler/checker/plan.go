package checker

import "github.com/pingcap/kvproto/pkg/metapb"

// planned reports whether a running plan changes the number of replicas, and a region with so many
// voters is on its way.
func (e *examination) planned(voters int) bool {
	return e.Plan.Running && min(e.Plan.FormerReplicas, e.Replicas) <= voters && voters <= max(e.Plan.FormerReplicas, e.Replicas)
}

// leftOver returns the fault of a replica on a store that a running plan drains, if its region has a
// surplus. Removing another replica would only cause one more move.
func (e *examination) leftOver(p *metapb.Peer) string {
	if e.Plan.Moves(p.StoreId) && len(e.goal.Voters) > max(e.Plan.FormerReplicas, e.Replicas) && e.Store(p.StoreId).Leaving() {
		return "offline"
	}
	return ""
}
