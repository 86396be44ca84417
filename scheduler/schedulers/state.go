package schedulers

import (
	"slices"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/load"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
)

// State is all that a scheduler may know.
type State struct {
	*placement.Forecast
	Loads *load.Loads
	Moves *Moves
}

// The filters below return why a region or a store is left out, or "" if it is not. The words
// continue "region 7" or "store 4".

// engaged filters the regions that no scheduler may touch.
func (s *State) engaged(r *cluster.Region) string {
	switch {
	case s.Held(r.ID()):
		return "has an operator"
	case r.Leader == nil:
		return "has no leader that has reported"
	case r.Joint():
		return "is changing its members"
	}
	return ""
}

// fixed filters the regions that are not balanced.
func (s *State) fixed(r *cluster.Region) string {
	if s.Moves.pinned(r) {
		return "was placed by an administrator within schedule.region-rest-time"
	}
	return s.engaged(r)
}

const leaderGranted = "is led by a store that is granted its leaders"

// leaderFixed filters the regions whose leader is not balanced.
func (s *State) leaderFixed(r *cluster.Region) string {
	if s.Settings.Grants(r.Leader.GetStoreId()) {
		return leaderGranted
	}
	return s.fixed(r)
}

// replicasFixed filters the regions whose replicas are not balanced. Repair comes first.
func (s *State) replicasFixed(r *cluster.Region) string {
	if why := s.fixed(r); why != "" {
		return why
	}
	if len(r.Meta.Peers) != s.Replicas || len(operator.GoalOf(r).Learners) > 0 {
		return "does not have exactly its number of voters"
	}
	for _, p := range r.Meta.Peers {
		if s.Health(p.StoreId) != cluster.Up || s.Store(p.StoreId).Leaving() || r.DownFor(p) > 0 || r.Pending(p) || s.Damaged(p) {
			return "has a replica that is down, behind, quarantined or leaving"
		}
		if s.MissedReplicas(r, p.StoreId) > 0 {
			return "has replicas that cannot reach each other"
		}
	}
	return ""
}

const replicaReturns = "gave up its replica within schedule.region-rest-time"

const hadShare = "got its share when the region was scattered, within schedule.region-rest-time"

// cannotReplace filters the stores that may not take over a replica, which goal has on the store from.
func (s *State) cannotReplace(r *cluster.Region, goal operator.Goal, from, to *cluster.Store) string {
	if err, not := s.Fit(r, to.Meta.Id).(*placement.NotFit); not {
		return err.Why
	}
	others := placement.Without(goal.Voters, from.Meta.Id)
	if err, not := s.Isolated(to.Meta.Id, others).(*placement.NotFit); not {
		return err.Why
	}

	relieves := s.Free(from, 0) < placement.LowSpace && s.Free(to, 0) >= placement.Roomy
	switch {
	case s.MissedReplicas(r, to.Meta.Id) > 0:
		return "is cut off from another replica"
	case s.Apart(to, others) < s.Apart(from, others):
		return "is closer to the other replicas, by its labels"
	case s.Apart(to, others) == s.Apart(from, others) && s.repairsLocation(goal.Voters, to):
		return "should replace another replica, by its labels"
	case s.ZoneGain(to.Meta.Id, others) < s.ZoneGain(from.Meta.Id, others) && !relieves:
		return "would take the only replica out of a zone of replication.leader-zones"
	case !s.HasSpace(s.Weight(r), from, to):
		return "has too little free space"
	case s.Moves.hadShare(r, to.Meta.Id) && !relieves:
		return hadShare
	case s.Moves.replicaLeft(r, to.Meta.Id):
		return replicaReturns
	case s.Moves.repaired(r, from.Meta.Id):
		return "would take a replica that a repair has made within schedule.region-rest-time"
	case len(others) == 0:
		return s.CannotLead(to.Meta.Id)
	}
	return ""
}

// repairsLocation reports whether a store would spread replicas better in the place of one of them.
func (s *State) repairsLocation(voters []uint64, to *cluster.Store) bool {
	return s.Farthest(1) > 0 && slices.ContainsFunc(voters, func(id uint64) bool {
		others := placement.Without(voters, id)
		return s.Apart(to, others) > s.Apart(s.Store(id), others)
	})
}

// cannotTakeLead filters the stores that balancing may not make a region's leader.
func (s *State) cannotTakeLead(r *cluster.Region, store uint64) string {
	if err, not := s.FitToLead(r, store).(*placement.NotFit); not {
		return err.Why
	}
	if text := s.outranked(r, store); text != "" {
		return text
	}
	if s.Moves.hadShare(r, store) && s.Moves.leadsAsScattered(r) {
		return hadShare
	}
	if s.BlocksMerge(r, store) {
		return "has a quarantined replica of a neighbour"
	}
	if s.mayBeDead(store) {
		return "has lost many leaders since its last heartbeat, and may be dead"
	}
	return ""
}

func (s *State) mayBeDead(store uint64) bool { return s.Tally(store).Leaders < s.Store(store).Led*3/4 }

// cannotLeadAgain is cannotTakeLead for a move that must not undo another.
func (s *State) cannotLeadAgain(r *cluster.Region, store uint64) string {
	if s.Moves.leaderLeft(r, store) {
		return "gave up the leadership within schedule.region-rest-time"
	}
	return s.cannotTakeLead(r, store)
}

// The traffic of a store, as a multiple of the mean.
const (
	warm = 1.1  // balancing bytes and leaders stops here
	hot  = 1.15 // the store is relieved
)

// heats returns a store that a move would take above warm, and above what allowed gives for the
// measure. It returns 0 if there is none.
func (s *State) heats(r *cluster.Region, goal operator.Goal, allowed load.Rates) (store uint64, by load.Dim) {
	traffic, busy := s.Loads.Region(r.ID())
	if !busy {
		return 0, 0
	}
	to := goal.Placement(r)
	for _, store := range to.Stores {
		var before load.Rates
		if r.Peer(store) != nil {
			before = traffic.Rates.Borne(r.LeadsOn(store))
		}
		after := traffic.Rates.Borne(store == to.Leader)
		for d := range load.Dims {
			gain := after[d] - before[d]
			if gain > 0 && s.Loads.Store(store)[d]+gain > max(d.Floor(), warm*s.Loads.Mean[d], allowed[d]) {
				return store, d
			}
		}
	}
	return 0, 0
}
