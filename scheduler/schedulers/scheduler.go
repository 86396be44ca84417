package schedulers

import (
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/verdict"
)

// Scheduler proposes changes of one kind. It is not safe for concurrent use.
type Scheduler interface {
	// Name returns one of settings.Names.
	Name() string

	// Limit returns how many of its operators may run at once, and the key that sets the number.
	Limit(*settings.Schedule) (n uint64, key string)

	// Propose returns the most useful change, or nil. It adds its findings to why.
	Propose(s *State, why *verdict.List) *Proposal
}

// Proposal is a change of one region.
type Proposal struct {
	Name, Why string // of the operator
	Region    *cluster.Region
	Goal      operator.Goal
	Into      *cluster.Region // the neighbour to merge into, instead of Goal
}

// All returns new schedulers, in the order of settings.Names.
func All() []Scheduler {
	return []Scheduler{new(evictLeader), new(grantLeader), new(balanceHot), new(balanceRegion), new(balanceLeader), new(mergeRegion)}
}

// leaderLimit is the Limit of the schedulers that only transfer leaders.
type leaderLimit struct{}

func (leaderLimit) Limit(c *settings.Schedule) (uint64, string) {
	return c.LeaderScheduleLimit, "schedule.leader-schedule-limit"
}

// transfer returns the goal of a region with another leader.
func transfer(r *cluster.Region, to uint64) operator.Goal {
	goal := operator.GoalOf(r)
	goal.Leader = to
	return goal
}
