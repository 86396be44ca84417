package operator

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/fitness"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/replica"
)

// Goal is the desired placement of a region's replicas and leader.
type Goal struct {
	Voters, Learners []uint64 // stores
	Leader           uint64   // a store of Voters; 0 means any
}

// GoalOf returns a region's current placement, or the incoming one of a joint configuration.
func GoalOf(r *cluster.Region) Goal {
	goal := Goal{Voters: voters(r)}
	for _, p := range r.Meta.Peers {
		if !slices.Contains(goal.Voters, p.StoreId) {
			goal.Learners = append(goal.Learners, p.StoreId)
		}
	}
	return goal
}

// Placement returns the place of a region that has reached the goal. Its leader is unknown if the
// goal names none and removes the present one.
func (g Goal) Placement(r *cluster.Region) cluster.Placement {
	p := cluster.Placement{Stores: slices.Concat(g.Voters, g.Learners), Leader: g.Leader}
	if p.Leader == 0 && slices.Contains(g.Voters, r.Leader.GetStoreId()) {
		p.Leader = r.Leader.StoreId
	}
	return p
}

// Build returns an operator that changes a region to match a goal, in this order:
//
//  1. New peers are added as learners and catch up.
//  2. Voters change: one at a time if they are only added or only removed, and otherwise
//     through a joint configuration. An outgoing leader transfers leadership first, or
//     during the joint configuration if no eligible voter remains.
//  3. Peers that are not in the goal are removed.
//  4. Leadership is transferred to the goal's leader.
//
// Every id that newID yields is used at most once.
func Build(v *cluster.View, name string, r *cluster.Region, goal Goal, newID func() (uint64, error)) (*Operator, error) {
	steps, err := plan(v, r, goal, newID)
	if err != nil {
		return nil, err
	}
	return newOperator(name, r, steps...), nil
}

func plan(v *cluster.View, r *cluster.Region, goal Goal, newID func() (uint64, error)) ([]Step, error) {
	if err := checkGoal(v, r, goal); err != nil {
		return nil, err
	}
	p := &planner{view: v, region: r, goal: goal, leader: r.Leader.GetStoreId()}
	if err := p.compare(newID); err != nil {
		return nil, err
	}
	p.add()
	p.exchange()
	for _, peer := range p.gone {
		p.step(&RemovePeer{Peer: peer})
	}
	if goal.Leader != 0 && goal.Leader != p.leader {
		p.transfer(goal.Leader)
	}
	return p.steps, nil
}

func checkGoal(v *cluster.View, r *cluster.Region, goal Goal) error {
	all := slices.Concat(goal.Voters, goal.Learners)
	slices.Sort(all)
	switch {
	case r.Leader == nil:
		return impossible("region %d has no leader that has reported", r.ID())
	case r.Joint():
		return impossible("region %d is in the middle of a membership change", r.ID())
	case len(goal.Voters) == 0:
		return impossible("region %d would have no voter", r.ID())
	case len(slices.Compact(slices.Clone(all))) != len(all):
		return impossible("region %d would have two peers on a store", r.ID())
	case goal.Leader != 0 && !slices.Contains(goal.Voters, goal.Leader):
		return impossible("store %d cannot lead because it would not be a voter", goal.Leader)
	}
	for _, id := range all {
		if v.Store(id) == nil {
			return &cluster.StoreNotFound{Store: id}
		}
	}
	return nil
}

// planner collects the steps of one plan.
type planner struct {
	view   *cluster.View
	region *cluster.Region
	goal   Goal
	leader uint64 // the store that leads after the steps so far

	adds     []*metapb.Peer // new peers
	promotes []*metapb.Peer // peers that gain a vote, including new ones
	demotes  []*metapb.Peer // peers that lose their vote
	gone     []*metapb.Peer // peers to remove at the end
	keeps    []*metapb.Peer // peers that vote before and after
	steps    []Step
}

// compare computes the difference between the region and the goal.
func (p *planner) compare(newID func() (uint64, error)) error {
	for _, store := range slices.Concat(p.goal.Voters, p.goal.Learners) {
		peer := p.region.Peer(store)
		if peer == nil {
			id, err := newID()
			if err != nil {
				return err
			}
			peer = &metapb.Peer{Id: id, StoreId: store, Role: metapb.PeerRole_Learner}
			p.adds = append(p.adds, peer)
		}
		switch votes := slices.Contains(p.goal.Voters, store); {
		case votes && peer.Role == metapb.PeerRole_Voter:
			p.keeps = append(p.keeps, peer)
		case votes:
			p.promotes = append(p.promotes, peer)
		case peer.Role == metapb.PeerRole_Voter:
			p.demotes = append(p.demotes, peer)
		}
	}
	for _, peer := range p.region.Meta.Peers {
		if slices.Contains(p.goal.Voters, peer.StoreId) || slices.Contains(p.goal.Learners, peer.StoreId) {
			continue
		}
		if peer.Role == metapb.PeerRole_Voter {
			p.demotes = append(p.demotes, peer)
		}
		p.gone = append(p.gone, peer)
	}
	return nil
}

func (p *planner) add() {
	for _, peer := range p.adds {
		p.step(&AddLearner{Peer: peer})
	}
}

// exchange adds the steps that change the voters.
func (p *planner) exchange() {
	leaves := slices.ContainsFunc(p.demotes, func(d *metapb.Peer) bool { return d.StoreId == p.leader })
	next := p.nextLeader()
	if leaves && next != 0 { // even if the goal's leader is new: a demoted leader hands over to a remaining voter by itself
		p.transfer(next)
		leaves = false
	}
	switch {
	case len(p.promotes) == 0:
		p.shrink()
	case len(p.demotes) == 0:
		for _, peer := range p.promotes {
			p.step(&PromoteLearner{Peer: peer})
		}
	default:
		p.step(&EnterJoint{Promote: p.promotes, Demote: p.demotes})
		if leaves {
			p.transfer(p.promotedLeader())
		}
		p.step(&LeaveJoint{Changes: uint64(len(p.promotes) + len(p.demotes))})
	}
}

// shrink demotes the voters that remain as learners. The others lose their vote on removal.
func (p *planner) shrink() {
	for _, peer := range p.demotes {
		if !slices.Contains(p.gone, peer) {
			p.step(&DemoteVoter{Peer: peer})
		}
	}
}

// nextLeader returns the store of a remaining voter that can lead: the goal's leader, or else
// the first of the least weak. It returns 0 if there is none.
func (p *planner) nextLeader() (best uint64) {
	for _, peer := range p.keeps {
		switch {
		case !p.fit(peer):
		case peer.StoreId == p.goal.Leader:
			return peer.StoreId
		case best == 0 || weakness(p.view, peer.StoreId) < weakness(p.view, best):
			best = peer.StoreId
		}
	}
	return best
}

func weakness(v *cluster.View, store uint64) fitness.Weakness {
	return replica.Weakness(v.Now, v.Store(store))
}

// promotedLeader returns the store that leads if no remaining voter can: the goal's
// leader, or else the first promoted peer. The stores may have elected another by then.
func (p *planner) promotedLeader() uint64 {
	for _, peer := range p.promotes {
		if peer.StoreId == p.goal.Leader {
			return peer.StoreId
		}
	}
	return p.promotes[0].StoreId
}

func (p *planner) fit(peer *metapb.Peer) bool {
	return answers(p.view, p.region, peer) && !p.view.Stopping(peer.StoreId) && !p.region.Pending(peer) && !p.view.Damaged(peer)
}

func (p *planner) transfer(store uint64) {
	p.step(&TransferLeader{ToStore: store})
	p.leader = store
}

func (p *planner) step(s Step) { p.steps = append(p.steps, s) }

// NewTransfer returns an operator that transfers leadership to a store.
func NewTransfer(v *cluster.View, r *cluster.Region, store uint64) (*Operator, error) {
	s := &TransferLeader{ToStore: store}
	if err := s.possible(v, r); err != nil {
		return nil, err
	}
	if w := weakness(v, store); w > weakness(v, r.Leader.GetStoreId()) {
		return nil, impossible("store %d %v, and would not keep the leader", store, w)
	}
	return newOperator("transfer-leader", r, s), nil
}

// NewSplit returns an operator that splits a region at keys or, without keys, in the
// middle as found by the policy.
func NewSplit(r *cluster.Region, policy pdpb.CheckPolicy, keys [][]byte) (*Operator, error) {
	if len(keys) > 0 != (policy == pdpb.CheckPolicy_USEKEY) {
		return nil, impossible("the policy usekey requires keys, and other policies take none")
	}
	for i, key := range keys {
		switch {
		case !inside(r, key):
			return nil, impossible("a key is not inside region %d", r.ID())
		case i > 0 && bytes.Compare(keys[i-1], key) >= 0:
			return nil, impossible("the keys are not in ascending order")
		}
	}
	return newOperator("split-region", r, &Split{Policy: policy, Keys: keys, version: r.Meta.RegionEpoch.Version}), nil
}

// inside reports whether a key is in the region and is not its start key.
func inside(r *cluster.Region, key []byte) bool {
	return bytes.Compare(r.Meta.StartKey, key) < 0 && (len(r.Meta.EndKey) == 0 || bytes.Compare(key, r.Meta.EndKey) < 0)
}

// NewMerge returns an operator that merges source into the adjacent target. It first moves
// the source's replicas to the target's stores.
func NewMerge(v *cluster.View, source, target *cluster.Region, newID func() (uint64, error)) (*Operator, error) {
	if err := cmp.Or(KeptApart(v, source, target), inService(v, source, target)); err != nil {
		return nil, err
	}
	switch goal := GoalOf(target); {
	case !adjacent(source, target):
		return nil, impossible("regions %d and %d are not neighbours", source.ID(), target.ID())
	case target.Leader == nil:
		return nil, impossible("region %d has no leader that has reported", target.ID())
	case target.Joint():
		return nil, impossible("region %d is in the middle of a membership change", target.ID())
	case len(goal.Learners) > 0:
		return nil, impossible("region %d has learners", target.ID())
	default:
		goal.Leader = target.Leader.StoreId
		steps, err := plan(v, source, goal, newID)
		if err != nil {
			return nil, err
		}
		o := newOperator("merge-region", source, append(steps, &Merge{Into: target.ID()})...)
		o.Also = target.ID()
		return o, nil
	}
}

// KeptApart returns an error if two regions meet at a bound that a merge must not remove.
func KeptApart(v *cluster.View, a, b *cluster.Region) error {
	if v.KeepsBound == nil || !adjacent(a, b) {
		return nil
	}
	if why := v.KeepsBound(slices.MaxFunc([][]byte{a.Meta.StartKey, b.Meta.StartKey}, bytes.Compare)); why != "" {
		return impossible("regions %d and %d cannot merge: %s", a.ID(), b.ID(), why)
	}
	return nil
}

func adjacent(a, b *cluster.Region) bool {
	touch := func(left, right *cluster.Region) bool {
		return len(left.Meta.EndKey) > 0 && bytes.Equal(left.Meta.EndKey, right.Meta.StartKey)
	}
	return touch(a, b) || touch(b, a)
}

// inService returns an error if a replica of the regions is quarantined or unreachable. A
// quarantined replica may lack the data to merge, which would cost the merged region a replica
// too. An unreachable one would stall the merge, and the merge would block its repair.
func inService(v *cluster.View, regions ...*cluster.Region) error {
	for _, r := range regions {
		for _, p := range r.Meta.Peers {
			switch {
			case v.Damaged(p):
				return impossible("the replica of region %d on store %d is quarantined and must be replaced first", r.ID(), p.StoreId)
			case !answers(v, r, p):
				return impossible("the replica of region %d on store %d does not answer: it must come back or be replaced first", r.ID(), p.StoreId)
			}
		}
	}
	return nil
}

// answers reports whether a replica answers the scheduler and its leader.
func answers(v *cluster.View, r *cluster.Region, p *metapb.Peer) bool {
	return storeAnswers(v, p.StoreId) == nil && !v.CutOff(r, p.StoreId) && r.DownFor(p) == 0
}

// storeAnswers returns an error unless a store answers.
func storeAnswers(v *cluster.View, store uint64) error {
	switch h := v.Health(store); {
	case h != cluster.Up:
		return impossible("store %d is %s", store, h)
	case !v.Store(store).Answers(v.Now):
		return impossible("store %d does not answer", store)
	}
	return nil
}

// mergeable requires adjacent regions with voters on the same stores and no other peers.
func mergeable(source, target *cluster.Region) error {
	stores := func(r *cluster.Region) []uint64 { return slices.Sorted(slices.Values(voters(r))) }
	switch {
	case !adjacent(source, target):
		return impossible("regions %d and %d are not neighbours", source.ID(), target.ID())
	case source.Joint() || target.Joint():
		return impossible("one of the regions is in the middle of a membership change")
	case !slices.Equal(stores(source), stores(target)) ||
		len(source.Meta.Peers) != len(voters(source)) || len(target.Meta.Peers) != len(voters(target)):
		return impossible("regions %d and %d do not have their replicas on the same stores", source.ID(), target.ID())
	}
	return nil
}

// NewLeaveJoint returns an operator that leaves an unfinished joint configuration.
func NewLeaveJoint(v *cluster.View, r *cluster.Region) *Operator {
	p := &planner{view: v, region: r}
	var changing uint64
	for _, peer := range r.Meta.Peers {
		switch peer.Role {
		case metapb.PeerRole_IncomingVoter, metapb.PeerRole_DemotingVoter:
			changing++
		}
		if peer.Role == metapb.PeerRole_Voter || peer.Role == metapb.PeerRole_IncomingVoter {
			p.keeps = append(p.keeps, peer)
		}
	}
	if r.PeerByID(r.Leader.GetId()).GetRole() == metapb.PeerRole_DemotingVoter {
		if next := p.nextLeader(); next != 0 {
			p.transfer(next)
		}
	}
	p.step(&LeaveJoint{Changes: changing})
	return newOperator("leave-joint-state", r, p.steps...)
}
