package operator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// Step is one change of a region.
//
//sumtype:decl
type Step interface {
	// String describes the step for users.
	String() string

	// done reports whether the region shows the step as taken.
	done(r *cluster.Region) bool

	// possible returns an error if the step cannot be taken.
	possible(v *cluster.View, r *cluster.Region) error

	// command writes the leader's command into resp. It returns false if the step can only
	// wait. REQUIRES: possible.
	command(v *cluster.View, r *cluster.Region, resp *pdpb.RegionHeartbeatResponse) bool

	// confChanges returns by how much the step raises the configuration version.
	confChanges() uint64

	// limit returns how long the step may take.
	limit(r *cluster.Region) time.Duration
}

// How long steps may take. Copying a replica is slow, and slower for a large one;
// everything else is a few messages.
const (
	fastLimit = time.Minute
	slowLimit = 10 * time.Minute

	// slowestCopy is the rate below which a copy counts as stuck.
	slowestCopy = 1 << 20 // bytes a second
)

type fast struct{}

func (fast) limit(*cluster.Region) time.Duration { return fastLimit }

// AddLearner adds a peer that does not vote, and waits until it has caught up.
type AddLearner struct{ Peer *metapb.Peer }

func (s *AddLearner) String() string {
	return fmt.Sprintf("add learner %d on store %d", s.Peer.Id, s.Peer.StoreId)
}

func (s *AddLearner) done(r *cluster.Region) bool {
	p := r.PeerByID(s.Peer.Id)
	return p != nil && !r.Pending(p)
}

func (s *AddLearner) possible(v *cluster.View, r *cluster.Region) error {
	if p := r.Peer(s.Peer.StoreId); p != nil && p.Id != s.Peer.Id {
		return impossible("store %d holds peer %d already", p.StoreId, p.Id)
	}
	if h := v.Health(s.Peer.StoreId); h == cluster.Down || h == cluster.Tombstone {
		return impossible("store %d is %s", s.Peer.StoreId, h)
	}
	return nil
}

func (s *AddLearner) command(_ *cluster.View, r *cluster.Region, resp *pdpb.RegionHeartbeatResponse) bool {
	if r.PeerByID(s.Peer.Id) != nil {
		return false // it is catching up
	}
	resp.ChangePeer = change(eraftpb.ConfChangeType_AddLearnerNode, s.Peer, metapb.PeerRole_Learner)
	return true
}

func (*AddLearner) confChanges() uint64 { return 1 }

func (*AddLearner) limit(r *cluster.Region) time.Duration {
	return slowLimit + time.Duration(r.ApproximateSize/slowestCopy)*time.Second
}

// PromoteLearner makes a learner vote.
type PromoteLearner struct {
	fast
	Peer *metapb.Peer
}

func (s *PromoteLearner) String() string {
	return fmt.Sprintf("promote learner %d on store %d", s.Peer.Id, s.Peer.StoreId)
}

func (s *PromoteLearner) done(r *cluster.Region) bool {
	p := r.PeerByID(s.Peer.Id)
	return p != nil && p.Role == metapb.PeerRole_Voter
}

func (s *PromoteLearner) possible(v *cluster.View, r *cluster.Region) error {
	return promotable(v, r, s.Peer)
}

func (s *PromoteLearner) command(_ *cluster.View, _ *cluster.Region, resp *pdpb.RegionHeartbeatResponse) bool {
	resp.ChangePeer = change(eraftpb.ConfChangeType_AddNode, s.Peer, metapb.PeerRole_Voter)
	return true
}

func (*PromoteLearner) confChanges() uint64 { return 1 }

// DemoteVoter makes a voter a learner.
type DemoteVoter struct {
	fast
	Peer *metapb.Peer
}

func (s *DemoteVoter) String() string {
	return fmt.Sprintf("demote voter %d on store %d", s.Peer.Id, s.Peer.StoreId)
}

func (s *DemoteVoter) done(r *cluster.Region) bool {
	p := r.PeerByID(s.Peer.Id)
	return p != nil && p.Role == metapb.PeerRole_Learner
}

func (s *DemoteVoter) possible(v *cluster.View, r *cluster.Region) error {
	return checkSpare(v, r, s.Peer)
}

func (s *DemoteVoter) command(_ *cluster.View, _ *cluster.Region, resp *pdpb.RegionHeartbeatResponse) bool {
	resp.ChangePeerV2 = &pdpb.ChangePeerV2{Changes: []*pdpb.ChangePeer{
		change(eraftpb.ConfChangeType_AddLearnerNode, s.Peer, metapb.PeerRole_Learner)}}
	return true
}

func (*DemoteVoter) confChanges() uint64 { return 1 }

// RemovePeer removes a peer that does not lead.
type RemovePeer struct {
	fast
	Peer *metapb.Peer
}

func (s *RemovePeer) String() string {
	return fmt.Sprintf("remove peer %d on store %d", s.Peer.Id, s.Peer.StoreId)
}

func (s *RemovePeer) done(r *cluster.Region) bool { return r.PeerByID(s.Peer.Id) == nil }

func (s *RemovePeer) possible(v *cluster.View, r *cluster.Region) error {
	if p := r.PeerByID(s.Peer.Id); p.GetRole() == metapb.PeerRole_Learner {
		return nil
	}
	return checkSpare(v, r, s.Peer)
}

func (s *RemovePeer) command(_ *cluster.View, r *cluster.Region, resp *pdpb.RegionHeartbeatResponse) bool {
	resp.ChangePeer = change(eraftpb.ConfChangeType_RemoveNode, s.Peer, r.PeerByID(s.Peer.Id).GetRole())
	return true
}

func (*RemovePeer) confChanges() uint64 { return 1 }

// EnterJoint begins an exchange of voters: learners become voters and voters
// learners, and until LeaveJoint the old and the new majority decide together.
type EnterJoint struct {
	fast
	Promote, Demote []*metapb.Peer
}

func (s *EnterJoint) String() string {
	return fmt.Sprintf("enter joint: promote %s, demote %s", peers(s.Promote), peers(s.Demote))
}

// done also holds when the store has left the joint configuration by itself.
func (s *EnterJoint) done(r *cluster.Region) bool {
	has := func(list []*metapb.Peer, roles ...metapb.PeerRole) bool {
		return !slices.ContainsFunc(list, func(p *metapb.Peer) bool {
			own := r.PeerByID(p.Id)
			return own == nil || !slices.Contains(roles, own.Role)
		})
	}
	return has(s.Promote, metapb.PeerRole_IncomingVoter, metapb.PeerRole_Voter) &&
		has(s.Demote, metapb.PeerRole_DemotingVoter, metapb.PeerRole_Learner)
}

func (s *EnterJoint) possible(v *cluster.View, r *cluster.Region) error {
	for _, p := range s.Promote {
		if err := promotable(v, r, p); err != nil {
			return err
		}
	}
	for _, p := range s.Demote {
		if r.PeerByID(p.Id) == nil {
			return impossible("peer %d is gone", p.Id)
		}
	}
	return nil
}

func (s *EnterJoint) command(_ *cluster.View, _ *cluster.Region, resp *pdpb.RegionHeartbeatResponse) bool {
	v2 := new(pdpb.ChangePeerV2)
	for _, p := range s.Promote {
		v2.Changes = append(v2.Changes, change(eraftpb.ConfChangeType_AddNode, p, metapb.PeerRole_Voter))
	}
	for _, p := range s.Demote {
		v2.Changes = append(v2.Changes, change(eraftpb.ConfChangeType_AddLearnerNode, p, metapb.PeerRole_Learner))
	}
	resp.ChangePeerV2 = v2
	return true
}

func (s *EnterJoint) confChanges() uint64 { return uint64(len(s.Promote) + len(s.Demote)) }

// LeaveJoint ends an exchange of voters.
type LeaveJoint struct {
	fast
	Changes uint64 // how many peers the exchange is about
}

func (*LeaveJoint) String() string { return "leave joint" }

func (*LeaveJoint) done(r *cluster.Region) bool { return !r.Joint() }

func (*LeaveJoint) possible(_ *cluster.View, r *cluster.Region) error {
	if p := r.PeerByID(r.Leader.GetId()); p.GetRole() == metapb.PeerRole_DemotingVoter {
		return impossible("peer %d leads and is about to lose its vote", p.Id)
	}
	return nil
}

// command sends an empty change, which the protocol defines as leaving the joint configuration.
func (*LeaveJoint) command(_ *cluster.View, _ *cluster.Region, resp *pdpb.RegionHeartbeatResponse) bool {
	resp.ChangePeerV2 = new(pdpb.ChangePeerV2)
	return true
}

func (s *LeaveJoint) confChanges() uint64 { return s.Changes }

// TransferLeader transfers leadership to the peer on a store.
type TransferLeader struct {
	fast
	ToStore uint64
}

func (s *TransferLeader) String() string {
	return fmt.Sprintf("transfer leader to store %d", s.ToStore)
}

func (s *TransferLeader) done(r *cluster.Region) bool { return r.Leader.GetStoreId() == s.ToStore }

func (s *TransferLeader) possible(v *cluster.View, r *cluster.Region) error {
	p := r.Peer(s.ToStore)
	switch {
	case p == nil:
		return impossible("store %d holds no peer", s.ToStore)
	case p.Role != metapb.PeerRole_Voter && p.Role != metapb.PeerRole_IncomingVoter:
		return impossible("peer %d on store %d does not vote", p.Id, p.StoreId)
	case v.Health(s.ToStore) == cluster.Up && v.Stopping(s.ToStore):
		return impossible("store %d is stopping", s.ToStore)
	case v.CutOff(r, s.ToStore):
		return impossible("store %d is cut off from the leader", s.ToStore)
	}
	return storeAnswers(v, s.ToStore)
}

func (s *TransferLeader) command(_ *cluster.View, r *cluster.Region, resp *pdpb.RegionHeartbeatResponse) bool {
	resp.TransferLeader = &pdpb.TransferLeader{Peer: r.Peer(s.ToStore)}
	return true
}

func (*TransferLeader) confChanges() uint64 { return 0 }

// Merge joins the region to a neighbour that has its replicas on the same stores.
// It is done when the region is gone and the neighbour has its range.
type Merge struct{ Into uint64 }

func (s *Merge) String() string { return fmt.Sprintf("merge into region %d", s.Into) }

func (*Merge) done(*cluster.Region) bool { return false }

func (s *Merge) possible(v *cluster.View, r *cluster.Region) error {
	target := v.Region(s.Into)
	if target == nil {
		return impossible("region %d is not known", s.Into)
	}
	if err := cmp.Or(KeptApart(v, r, target), inService(v, r, target)); err != nil {
		return err
	}
	return mergeable(r, target)
}

// command first moves the source's leader to the store of the target's leader, because the
// two leaders communicate within one store.
func (s *Merge) command(v *cluster.View, r *cluster.Region, resp *pdpb.RegionHeartbeatResponse) bool {
	target := v.Region(s.Into)
	if target == nil {
		return false // the target disappeared after the check
	}
	together := &TransferLeader{ToStore: target.Leader.GetStoreId()}
	if target.Leader != nil && !together.done(r) && together.possible(v, r) == nil {
		return together.command(v, r, resp)
	}
	resp.Merge = &pdpb.Merge{Target: target.Meta}
	return true
}

// confChanges has no bound: a merge that is prepared and rolled back counts each
// time.
func (*Merge) confChanges() uint64 { return anyChanges }

func (*Merge) limit(*cluster.Region) time.Duration { return slowLimit }

const anyChanges = 1 << 32

// Split cuts the region in two or more.
type Split struct {
	fast
	Policy pdpb.CheckPolicy
	Keys   [][]byte // with policy USEKEY

	version uint64 // of the region before
}

func (s *Split) String() string {
	if s.Policy == pdpb.CheckPolicy_USEKEY {
		return fmt.Sprintf("split at %d keys", len(s.Keys))
	}
	return "split in the middle, policy " + strings.ToLower(s.Policy.String())
}

func (s *Split) done(r *cluster.Region) bool { return r.Meta.RegionEpoch.Version > s.version }

func (*Split) possible(*cluster.View, *cluster.Region) error { return nil }

func (s *Split) command(_ *cluster.View, _ *cluster.Region, resp *pdpb.RegionHeartbeatResponse) bool {
	resp.SplitRegion = &pdpb.SplitRegion{Policy: s.Policy, Keys: s.Keys}
	return true
}

func (*Split) confChanges() uint64 { return 0 }

func change(kind eraftpb.ConfChangeType, p *metapb.Peer, role metapb.PeerRole) *pdpb.ChangePeer {
	return &pdpb.ChangePeer{ChangeType: kind, Peer: &metapb.Peer{Id: p.Id, StoreId: p.StoreId, Role: role, IsWitness: p.IsWitness}}
}

// promotable requires the learner to exist. It had caught up when it was added. If it lags
// again, the leader rejects the promotion, which is retried until the step times out.
func promotable(v *cluster.View, r *cluster.Region, p *metapb.Peer) error {
	switch {
	case r.PeerByID(p.Id) == nil:
		return impossible("peer %d is gone", p.Id)
	case v.Health(p.StoreId) == cluster.Tombstone:
		return impossible("store %d is gone", p.StoreId)
	}
	return nil
}

// checkSpare requires that the peer is not the leader and that a majority responds without it.
func checkSpare(v *cluster.View, r *cluster.Region, p *metapb.Peer) error {
	left, answering := 0, 0
	for _, store := range voters(r) {
		if store == p.StoreId {
			continue
		}
		left++
		if answers(v, r, r.Peer(store)) {
			answering++
		}
	}
	switch {
	case r.PeerByID(p.Id) == nil:
		return impossible("peer %d is gone", p.Id)
	case r.Leader.GetId() == p.Id:
		return impossible("peer %d leads", p.Id)
	case left == 0:
		return impossible("peer %d is the last voter", p.Id)
	case answering <= left/2:
		return impossible("without peer %d only %d of %d voters would answer", p.Id, answering, left)
	}
	return nil
}

// voters returns the stores of the voters, using the incoming set of a joint configuration.
func voters(r *cluster.Region) (stores []uint64) {
	for _, p := range r.Meta.Peers {
		if p.Role == metapb.PeerRole_Voter || p.Role == metapb.PeerRole_IncomingVoter {
			stores = append(stores, p.StoreId)
		}
	}
	return stores
}

func peers(list []*metapb.Peer) string {
	text := make([]string, len(list))
	for i, p := range list {
		text[i] = fmt.Sprintf("%d on store %d", p.Id, p.StoreId)
	}
	return strings.Join(text, ", ")
}
