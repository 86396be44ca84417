package checker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/verdict"
)

// Name is the author of the checker's operators and verdicts.
const Name = "replica-checker"

// Check returns the operator that a region needs, or nil if the region is healthy or cannot be
// repaired now. In that case it adds the reasons to why. newID yields ids for new peers.
func Check(f *placement.Forecast, r *cluster.Region, newID func() (uint64, error), why *verdict.List) (o *operator.Operator, err error) {
	e := &examination{Forecast: f, r: r, goal: operator.GoalOf(r), why: why}
	if e.Replicas = f.Replicas; f.Settings.Unconfirmed {
		e.Replicas = max(e.Replicas, len(e.goal.Voters))
	}
	switch {
	case r.Leader == nil:
		e.say("region %d has no leader that has reported", r.ID())
		return nil, nil
	case r.Joint():
		e.because("a change of its members was left unfinished")
		o = operator.NewLeaveJoint(f.View, r)
	default:
		name := e.examine()
		if name == "" || e.throttled() {
			return nil, nil
		}
		if !slices.Contains(e.goal.Voters, r.Leader.StoreId) {
			e.goal.Leader = f.NextLeader(r, slices.DeleteFunc(slices.Clone(e.goal.Voters), func(s uint64) bool { return r.Peer(s) == nil }), nil)
		}
		e.goal.Voters, e.goal.Leader = f.ByZone(r, e.goal.Voters, e.goal.Leader)
		if o, err = operator.Build(f.View, name, r, e.goal, newID); err != nil {
			return nil, err
		}
	}
	o.Origin, o.By, o.Why, o.Replaces = operator.Repair, Name, e.reason, e.replaces
	return o, nil
}

// examination is one check of one region. Its methods edit goal and return the operator's
// name, or "" for no change.
type examination struct {
	*placement.Forecast
	r      *cluster.Region
	goal   operator.Goal
	reason string // for the change
	why    *verdict.List

	replaces bool // see operator.Operator.Replaces

	// Replicas hides that of the view. Under unconfirmed settings, a region keeps the number it has.
	Replicas int
}

func (e *examination) because(format string, args ...any) { e.reason = fmt.Sprintf(format, args...) }

func (e *examination) say(format string, args ...any) { e.why.Add(e.r.ID(), 0, format, args...) }

// throttled reports whether a store that would lose its replica has reached its limit.
func (e *examination) throttled() bool {
	for _, p := range e.r.Meta.Peers {
		if text := e.Room.NoRemove(p.StoreId); text != "" && !slices.Contains(e.goal.Placement(e.r).Stores, p.StoreId) {
			e.say("region %d waits for store %d, which %s", e.r.ID(), p.StoreId, text)
			return true
		}
	}
	return false
}

func (e *examination) examine() (name string) {
	for _, p := range e.r.Meta.Peers {
		if fault := cmp.Or(fault(e.Forecast, e.r, p), e.leftOver(p)); fault != "" {
			if name := e.repair(p, fault); name != "" {
				e.because("its replica on store %d is %s", p.StoreId, fault)
				return name
			}
		}
	}
	if voters := len(e.goal.Voters); voters != e.Replicas && !e.planned(voters) {
		e.because("it has %d voters, and replication.max-replicas is %d", voters, e.Replicas)
		if voters < e.Replicas {
			return e.addVoter()
		}
		return e.removeVoter()
	}
	if len(e.goal.Learners) > 0 && !e.Plan.KeepsLearners {
		e.goal.Learners = e.goal.Learners[1:]
		e.because("it has a learner that no operator needs")
		return "remove-extra-learner"
	}
	if name := e.unblockMerge(); name != "" {
		return name
	}
	if name := e.evictSlowLeader(); name != "" {
		return name
	}
	if name := e.avoidBrokenLink(); name != "" {
		return name
	}
	if name := e.improveLocation(); name != "" {
		return name
	}
	return e.coverLeaderZone()
}

// unblockMerge transfers leadership to a store on which a neighbour can finish its merge.
func (e *examination) unblockMerge() (name string) {
	blocks := func(store uint64) bool { return e.BlocksMerge(e.r, store) }
	if !blocks(e.r.Leader.StoreId) {
		return ""
	}
	if e.goal.Leader = e.NextLeader(e.r, slices.DeleteFunc(slices.Clone(e.goal.Voters), blocks), e.why); e.goal.Leader == 0 {
		return ""
	}
	e.because("a neighbour that may be merging into it has a quarantined replica on store %d", e.r.Leader.StoreId)
	return "unblock-merge"
}

// evictSlowLeader transfers leadership away from a store with a slow disk, because every
// write waits for the leader's disk. If another store is slow too, the cause is elsewhere
// and transfers would only go in circles.
func (e *examination) evictSlowLeader() (name string) {
	if !e.Slow(e.r.Leader.StoreId) {
		return ""
	}
	for _, s := range e.Stores {
		if s.Meta.Id != e.r.Leader.StoreId && e.Slow(s.Meta.Id) {
			return ""
		}
	}
	if e.goal.Leader = e.NextLeader(e.r, placement.Without(e.goal.Voters, e.r.Leader.StoreId), e.why); e.goal.Leader == 0 {
		return ""
	}
	e.because("store %d has a slow disk", e.r.Leader.StoreId)
	return "evict-slow-store"
}

// avoidBrokenLink transfers leadership to a store that reaches more of the replicas, so that those
// stay up to date. Balancing does not move it back, because FitToLead rejects a store that reaches fewer.
func (e *examination) avoidBrokenLink() (name string) {
	missed := e.MissedReplicas(e.r, e.r.Leader.StoreId)
	if missed == 0 || e.LinksChanging(e.r) {
		return ""
	}

	better := slices.DeleteFunc(slices.Clone(e.goal.Voters), func(store uint64) bool { return e.MissedReplicas(e.r, store) >= missed })
	if e.goal.Leader = e.NextLeader(e.r, better, e.why); e.goal.Leader == 0 {
		return ""
	}
	e.because("a broken link separates store %d from another replica", e.r.Leader.StoreId)
	return "avoid-broken-link"
}

// Fault returns why all replicas on a store must be replaced, or "" if they need not be.
func Fault(f *placement.Forecast, s *cluster.Store) string {
	switch {
	case s == nil || s.Removed() || f.Lost(s):
		return "down"
	case s.Leaving() && !f.LeftToPlan(s):
		return "offline"
	}
	return ""
}

// fault returns why a replica must be replaced, or "" if it need not be.
func fault(f *placement.Forecast, r *cluster.Region, p *metapb.Peer) string {
	switch {
	case f.Damaged(p):
		return "damaged"
	case r.DownFor(p) >= f.Settings.Schedule.MaxStoreDownTime.Std():
		return "down"
	}
	return Fault(f, f.Store(p.StoreId))
}

// Faulty reports whether a replica of a region must be replaced.
func Faulty(f *placement.Forecast, r *cluster.Region) bool {
	return slices.ContainsFunc(r.Meta.Peers, func(p *metapb.Peer) bool { return fault(f, r, p) != "" })
}

// StaysFaulty reports whether a replica that must be replaced outlasts the region's operator.
func StaysFaulty(f *placement.Forecast, r *cluster.Region) bool {
	return slices.ContainsFunc(r.Meta.Peers, func(p *metapb.Peer) bool {
		return fault(f, r, p) != "" && slices.Contains(f.Placed(r).Stores, p.StoreId)
	})
}

// repair replaces a replica, or removes it if enough others remain. A change of voters
// needs a healthy majority; a replica on an offline store still counts toward it.
func (e *examination) repair(p *metapb.Peer, fault string) (name string) {
	if !slices.Contains(e.goal.Voters, p.StoreId) {
		e.goal.Learners = placement.Without(e.goal.Learners, p.StoreId)
		return "remove-" + fault + "-learner"
	}
	if Stuck(e.View, e.r) {
		e.say("region %d has no majority of replicas that answer and are up to date", e.r.ID())
		return ""
	}
	others := placement.Without(e.goal.Voters, p.StoreId)
	if len(e.goal.Voters) > e.Replicas {
		if e.healthy(others) <= len(others)/2 {
			return "" // it is needed until another replica is removed
		}
		if fault != "damaged" && answers(e.View, e.r, p.StoreId) && len(e.silent()) > 0 {
			return "" // a silent replica goes first
		}
		e.goal.Voters = others
		return "remove-" + fault + "-replica"
	}
	store, waits := e.Best(e.r, others, e.why)
	if store != 0 {
		e.goal.Voters = append(others, store)
		e.replaces = true
		return "replace-" + fault + "-replica"
	}
	// A damaged replica is useless, and its own store may be the only place for a new one.
	if fault == "damaged" && !waits && len(others) < e.View.Replicas && e.healthy(others) == len(others) && len(others) > 0 {
		e.goal.Voters = others
		return "remove-damaged-replica"
	}
	return ""
}

func (e *examination) healthy(stores []uint64) int { return healthy(e.View, e.r, stores) }

// silent returns the stores of the followers that vote and do not answer.
func (e *examination) silent() []uint64 {
	return slices.DeleteFunc(slices.Clone(e.goal.Voters), func(s uint64) bool { return e.r.LeadsOn(s) || answers(e.View, e.r, s) })
}

// addVoter promotes a learner that has caught up, or adds a new replica.
func (e *examination) addVoter() (name string) {
	for _, store := range e.goal.Learners {
		if err := e.Isolated(store, e.goal.Voters); err != nil {
			e.goal.Learners = placement.Without(e.goal.Learners, store)
			e.because("its learner cannot become a voter: %v", err)
			return "remove-extra-learner"
		}
		if p := e.r.Peer(store); !e.r.Pending(p) && e.r.DownFor(p) == 0 && !e.CutOff(e.r, store) {
			e.goal.Learners, e.goal.Voters = placement.Without(e.goal.Learners, store), append(e.goal.Voters, store)
			return "promote-learner"
		}
	}
	if len(e.goal.Voters)+len(e.goal.Learners) >= e.Replicas {
		e.say("region %d waits for its learners to catch up", e.r.ID())
		return ""
	}
	store, _ := e.Best(e.r, e.goal.Voters, e.why)
	if store == 0 {
		return ""
	}
	e.goal.Voters = append(e.goal.Voters, store)
	return "make-up-replica"
}

// removeVoter removes a surplus voter: a silent one, an unhealthy one, or else the least useful.
// The newest replica stays if it is healthy, because it was added on purpose.
func (e *examination) removeVoter() (name string) {
	candidates := e.silent()
	if len(candidates) == 0 {
		candidates = slices.DeleteFunc(placement.Without(e.goal.Voters, e.r.Leader.StoreId), func(s uint64) bool { return e.healthy([]uint64{s}) == 1 })
	}
	if len(candidates) == 0 {
		newest := slices.MaxFunc(e.r.Meta.Peers, func(a, b *metapb.Peer) int { return cmp.Compare(a.Id, b.Id) })
		candidates = placement.Without(e.goal.Voters, newest.StoreId)
	}
	e.goal.Voters = placement.Without(e.goal.Voters, e.leastUseful(candidates))
	return "remove-extra-replica"
}
