package checker

import (
	"cmp"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// coverLeaderZone moves a replica into a preferred zone in which the region has none. The move never
// lowers the isolation, so improveLocation does not undo it. A plan includes these moves in its own.
func (e *examination) coverLeaderZone() (name string) {
	voters := e.goal.Voters
	targets := e.MissingZoneStores(voters)
	if len(targets) == 0 || e.Plan.Active || e.healthy(voters) < len(voters) {
		return ""
	}

	slices.SortStableFunc(targets, func(a, b uint64) int {
		return cmp.Or(e.ZoneRank(a)-e.ZoneRank(b), cmp.Compare(e.ExpectedBytes(a), e.ExpectedBytes(b)))
	})
	for _, to := range targets {
		zone := e.Store(to).Label(settings.ZoneLabel)
		from, text := e.replacedBy(to)
		if from == 0 {
			e.why.Add(e.r.ID(), to, "region %d has no replica in the preferred zone %s, and store %d %s",
				e.r.ID(), zone, to, text)
			continue
		}

		// Taking a fuller store instead would only cause a second move.
		if text := e.Room.NoAdd(to); text != "" {
			e.why.Add(e.r.ID(), to, "region %d waits for store %d, which %s", e.r.ID(), to, text)
			return ""
		}

		e.goal.Voters = append(placement.Without(voters, from), to)
		e.because("it has no replica in zone %s, which replication.leader-zones prefers", zone)
		return "move-to-leader-zone"
	}
	return ""
}

// replacedBy returns the voter whose replica should move to a store in a preferred zone, or 0 and the
// reason why the store gets none.
func (e *examination) replacedBy(to uint64) (from uint64, text string) {
	if err, not := e.Fit(e.r, to).(*placement.NotFit); not {
		return 0, err.Why
	}
	if text := e.CannotAttract(to); text != "" {
		return 0, text
	}
	if e.MissedReplicas(e.r, to) > 0 {
		return 0, "is cut off from another replica"
	}

	// If the store were filled beyond its share of space, balancing would take the replicas out again.
	bytes := e.Weight(e.r) + e.Unreported(e.Store(to))

	text = "could only replace a replica in a better zone"
	var candidates []uint64
	for _, id := range e.goal.Voters {
		others := placement.Without(e.goal.Voters, id)
		switch {
		case e.ZoneGain(to, others) <= e.ZoneGain(id, others):
		case e.Apart(e.Store(to), others) < e.Apart(e.Store(id), others) || e.Isolated(to, others) != nil:
			text = "is closer to the other replicas, by its labels"
		case !e.HasSpace(bytes, e.Store(id), e.Store(to)):
			text = "has too little free space"
		default:
			candidates = append(candidates, id)
		}
	}
	if len(candidates) == 0 {
		return 0, text
	}
	return e.leastUseful(candidates), ""
}
