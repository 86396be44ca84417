package checker

import (
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
)

// Stuck reports whether a region cannot be changed, because no leader has reported it or
// no majority of its voters responds and is up to date. Such a region needs its
// unreachable replicas back.
func Stuck(v *cluster.View, r *cluster.Region) bool {
	voters := operator.GoalOf(r).Voters
	return r.Leader == nil || healthy(v, r, voters) <= len(voters)/2
}

// healthy counts the stores whose replica responds, is undamaged and does not lag.
func healthy(v *cluster.View, r *cluster.Region, stores []uint64) (n int) {
	for _, s := range stores {
		p := r.Peer(s)
		if answers(v, r, s) && !r.Pending(p) && !v.Damaged(p) {
			n++
		}
	}
	return n
}

// answers reports whether a store answers the scheduler and the region's leader.
func answers(v *cluster.View, r *cluster.Region, store uint64) bool {
	s := v.Store(store)
	return s != nil && s.Answers(v.Now) && !v.CutOff(r, store) && r.DownFor(r.Peer(store)) == 0
}
