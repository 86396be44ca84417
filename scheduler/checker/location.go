package checker

import (
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/placement"
)

// improveLocation moves the replica that is closest to the others, if a store is farther from them.
func (e *examination) improveLocation() (name string) {
	voters := e.goal.Voters
	if e.Isolation(voters) == e.Farthest(len(voters)*(len(voters)-1)/2) || e.healthy(voters) < len(voters) {
		return ""
	}
	worst := e.leastUseful(voters)
	others := placement.Without(voters, worst)
	now := e.Apart(e.Store(worst), others)
	for _, s := range e.Stores {
		if s.Removed() || s.Leaving() || s.Staged() || slices.Contains(voters, s.Meta.Id) || e.Apart(s, others) <= now {
			continue
		}
		best, _ := e.Best(e.r, others, e.why)
		if best != 0 && e.followsFromPlan(best) {
			e.say("region %d is spread better by the plan that is under way", e.r.ID())
			return ""
		}
		if best != 0 && e.Apart(e.Store(best), others) > now {
			e.goal.Voters = append(others, best)
			e.because("its replica on store %d is closer to the others than one on store %d", worst, best)
			return "move-to-better-location"
		}
		e.say("region %d would be spread better with a replica on store %d, which cannot take one now", e.r.ID(), s.Meta.Id)
		return ""
	}
	e.say("region %d has replicas that share a location, and no store is farther from them%s", e.r.ID(), e.missingLabel())
	return ""
}

// missingLabel names the first location label that a voter's store lacks, as the end of a verdict.
func (e *examination) missingLabel() string {
	for _, key := range e.Settings.Replication.LocationLabels {
		for _, id := range e.goal.Voters {
			if e.Store(id).Label(key) == "" {
				return fmt.Sprintf("; store %d has no label %s", id, key)
			}
		}
	}
	return ""
}

// leastUseful returns the store whose replica adds least to the isolation of the voters. Among equals it
// prefers one that replication.leader-zones does not need, then a follower, and then
// the store with the most bytes.
func (e *examination) leastUseful(candidates []uint64) uint64 {
	rank := func(store uint64) []int64 {
		others := placement.Without(e.goal.Voters, store)
		r := []int64{
			e.Apart(e.Store(store), others), e.ZoneGain(store, others), 0, -e.ExpectedBytes(store), -int64(store),
		}
		if e.r.LeadsOn(store) {
			r[2] = 1
		}
		return r
	}
	return slices.MinFunc(candidates, func(a, b uint64) int { return slices.Compare(rank(a), rank(b)) })
}
