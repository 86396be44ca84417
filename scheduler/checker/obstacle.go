package checker

import (
	"fmt"
	"strings"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
)

// Stuck reports whether a region cannot be changed, because no leader has reported it or
// no majority of its voters responds and is up to date. Such a region needs its
// unreachable replicas back.
func Stuck(v *cluster.View, r *cluster.Region) bool {
	e := &examination{v: v, r: r, goal: operator.GoalOf(r)}
	return r.Leader == nil || e.healthy(e.goal.Voters) <= len(e.goal.Voters)/2
}

// Obstacle returns why a region's replica cannot move to another store, or "" if it can.
func Obstacle(v *cluster.View, r *cluster.Region) string {
	switch {
	case r.Leader == nil:
		return fmt.Sprintf("region %d has no leader that has reported", r.ID())
	case Stuck(v, r):
		return fmt.Sprintf("region %d has no majority of replicas that answer and are up to date", r.ID())
	case placement.Best(v, r, func(uint64) int { return 0 }) != 0:
		return ""
	}
	var why []string
	for _, s := range v.Stores {
		if r.Peer(s.Meta.Id) == nil && !s.Removed() {
			why = append(why, placement.Fit(v, r, s.Meta.Id).Error())
		}
	}
	if len(why) == 0 {
		return fmt.Sprintf("every store already holds a replica of region %d: add a store", r.ID())
	}
	return fmt.Sprintf("no other store can take region %d: %s", r.ID(), strings.Join(why, ", "))
}
