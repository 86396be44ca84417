package checker

import (
	"cmp"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
)

// Checker finds the repairs that regions need.
type Checker struct {
	// DownAfter is how long a replica may be unreachable before it is replaced.
	DownAfter time.Duration

	// OnTheWay returns the number of replicas that operators are adding to a store.
	OnTheWay func(store uint64) int

	// NewID yields ids for new peers.
	NewID func() (uint64, error)
}

// Check returns the operator that a region needs, or nil if the region is healthy or
// cannot be repaired now.
func (c *Checker) Check(v *cluster.View, r *cluster.Region) (*operator.Operator, error) {
	if r.Leader == nil {
		return nil, nil
	}
	if r.Joint() {
		o := operator.NewLeaveJoint(v, r)
		o.Origin = operator.Repair
		return o, nil
	}
	e := &examination{Checker: c, v: v, r: r, goal: operator.GoalOf(r)}
	name := e.examine()
	if name == "" {
		return nil, nil
	}
	o, err := operator.Build(v, name, r, e.goal, c.NewID)
	if err != nil {
		return nil, err
	}
	o.Origin = operator.Repair
	return o, nil
}

// examination is one check of one region. Its methods edit goal and return the operator's
// name, or "" for no change.
type examination struct {
	*Checker
	v    *cluster.View
	r    *cluster.Region
	goal operator.Goal
}

func (e *examination) examine() (name string) {
	for _, p := range e.r.Meta.Peers {
		if fault := e.fault(p); fault != "" {
			if name := e.repair(p, fault); name != "" {
				return name
			}
		}
	}
	switch voters := len(e.goal.Voters); {
	case voters < e.v.Replicas:
		return e.addVoter()
	case voters > e.v.Replicas:
		return e.removeVoter()
	}
	if len(e.goal.Learners) > 0 {
		e.goal.Learners = e.goal.Learners[1:]
		return "remove-extra-learner"
	}
	return e.evictSlowLeader()
}

// evictSlowLeader transfers leadership away from a store with a slow disk, because every
// write waits for the leader's disk. If another store is slow too, the cause is elsewhere
// and transfers would only go in circles.
func (e *examination) evictSlowLeader() (name string) {
	if !e.v.Slow(e.r.Leader.StoreId) {
		return ""
	}
	for _, s := range e.v.Stores {
		if s.Meta.Id != e.r.Leader.StoreId && e.v.Slow(s.Meta.Id) {
			return ""
		}
	}
	least := 0
	for _, store := range e.goal.Voters {
		if store == e.r.Leader.StoreId || e.v.Stopping(store) || e.healthy([]uint64{store}) == 0 {
			continue
		}
		if n := e.v.Tally(store).Leaders; e.goal.Leader == 0 || n < least {
			e.goal.Leader, least = store, n
		}
	}
	if e.goal.Leader == 0 {
		return ""
	}
	return "evict-slow-store"
}

// fault returns why a replica must be replaced, or "" if it need not be.
func (e *examination) fault(p *metapb.Peer) string {
	s := e.v.Store(p.StoreId)
	switch {
	case e.v.Damaged(p):
		return "damaged"
	case s == nil || s.Removed() || e.v.Now.Sub(s.Seen) >= e.DownAfter || e.r.DownFor(p) >= e.DownAfter:
		return "down"
	case s.Leaving():
		return "offline"
	}
	return ""
}

// repair replaces a replica, or removes it if enough others remain. A change of voters
// needs a healthy majority; a replica on an offline store still counts toward it.
func (e *examination) repair(p *metapb.Peer, fault string) (name string) {
	if !slices.Contains(e.goal.Voters, p.StoreId) {
		e.goal.Learners = without(e.goal.Learners, p.StoreId)
		return "remove-" + fault + "-learner"
	}
	if e.healthy(e.goal.Voters) <= len(e.goal.Voters)/2 {
		return ""
	}
	others := without(e.goal.Voters, p.StoreId)
	if len(e.goal.Voters) > e.v.Replicas {
		if e.healthy(others) <= len(others)/2 {
			return "" // it is needed until another replica is removed
		}
		e.goal.Voters = others
		return "remove-" + fault + "-replica"
	}
	if store := placement.Best(e.v, e.r, e.OnTheWay); store != 0 {
		e.goal.Voters = append(others, store)
		return "replace-" + fault + "-replica"
	}
	// A damaged replica is useless, and its own store may be the only place for a new one.
	if fault == "damaged" && e.healthy(others) == len(others) && len(others) > 0 {
		e.goal.Voters = others
		return "remove-damaged-replica"
	}
	return ""
}

// healthy counts the stores whose replica responds, is undamaged and does not lag.
func (e *examination) healthy(stores []uint64) (n int) {
	for _, s := range stores {
		p := e.r.Peer(s)
		if e.v.Health(s) == cluster.Up && e.r.DownFor(p) == 0 && !e.r.Pending(p) && !e.v.Damaged(p) {
			n++
		}
	}
	return n
}

// addVoter promotes a learner that has caught up, or adds a new replica.
func (e *examination) addVoter() (name string) {
	for _, store := range e.goal.Learners {
		if p := e.r.Peer(store); !e.r.Pending(p) && e.r.DownFor(p) == 0 {
			e.goal.Learners, e.goal.Voters = without(e.goal.Learners, store), append(e.goal.Voters, store)
			return "promote-learner"
		}
	}
	if len(e.goal.Voters)+len(e.goal.Learners) >= e.v.Replicas {
		return "" // learners are catching up
	}
	store := placement.Best(e.v, e.r, e.OnTheWay)
	if store == 0 {
		return ""
	}
	e.goal.Voters = append(e.goal.Voters, store)
	return "make-up-replica"
}

// removeVoter removes a surplus voter: an unhealthy one, or else the one on the store with
// the most regions. The newest replica stays if it is healthy, because it was added on
// purpose. The leader is the last choice.
func (e *examination) removeVoter() (name string) {
	worst, weight := uint64(0), -1
	newest := slices.MaxFunc(e.r.Meta.Peers, func(a, b *metapb.Peer) int { return cmp.Compare(a.Id, b.Id) })
	for _, store := range e.goal.Voters {
		w := 1 + e.v.Tally(store).Regions
		switch {
		case store == e.r.Leader.StoreId:
			w = 0
		case e.healthy([]uint64{store}) == 0:
			w += 1 << 32
		case store == newest.StoreId:
			continue
		}
		if w >= weight {
			worst, weight = store, w
		}
	}
	e.goal.Voters = without(e.goal.Voters, worst)
	return "remove-extra-replica"
}

func without(list []uint64, x uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(list), func(y uint64) bool { return x == y })
}
