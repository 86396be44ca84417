package plan

import (
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/replica"
	"github.com/flotillakv/flotilla/scheduler/operator"
)

// Unsettled returns the reasons why the cluster is not in a state from which the changes may begin.
// Balancing is none, because writes and splits cause it all the time. Nor is the failure of a store
// that the changes remove.
func Unsettled(in Input, changes []admin.PlanChange) (reasons []string) {
	v, drained := in.View, drains(changes)
	say := func(format string, args ...any) { reasons = append(reasons, fmt.Sprintf(format, args...)) }
	if in.Settings.Unconfirmed {
		say("the settings are not confirmed since the scheduler was recovered")
	}
	for _, s := range v.Stores {
		id := s.Meta.Id
		_, planned := drained[id]
		joins := slices.ContainsFunc(changes, func(c admin.PlanChange) bool { return Admitted(c) == id })
		switch {
		case s.Removed(), planned, v.Tally(id).Regions == 0 && !joins:
		case s.Leaving():
			say("store %d is being removed, and is not part of the plan", id)
		case !s.Answers(v.Now) || v.Stopping(id):
			say("store %d does not answer: start it, or drain or replace it in this plan", id)
		case len(s.Damaged) > 0:
			say("store %d has quarantined replicas", id)
		}
	}
	for _, l := range replica.LinksOf(v.Now, v.Stores).Broken {
		_, fromLeaves := drained[l.From]
		_, toLeaves := drained[l.To]
		if !fromLeaves && !toLeaves {
			say("store %d cannot reach store %d: repair the link, or drain or replace one of them in this plan", l.From, l.To)
		}
	}
	for _, o := range in.Running {
		if o.Origin != operator.Balance && !o.OnlyLeader && len(o.Stores) > 0 {
			say("region %d has the operator %s", o.Region, o.Name)
		}
	}
	if v.Total().Leaders < v.Total().Regions {
		for r := range v.Regions() {
			if r.Leader == nil && v.Now.Sub(r.Seen) > cluster.SettledWithin { // the parts of a split elect theirs first
				say("region %d has no leader that has reported", r.ID())
			}
		}
	}
	return shorten(reasons)
}
