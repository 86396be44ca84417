package stores

import (
	"math/rand/v2"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// operator is a kind of command.
type operator uint8

const (
	transferLeader operator = iota
	addLearner
	addVoter
	promote
	demote
	remove
	swap
	split
	merge
	operatorKinds
)

// mostRegions is how many there may be before no more splits are wanted.
const mostRegions = 12

// begin has the scheduler want things until the cluster comes to rest.
func (s *scheduler) begin() {
	gap := time.Duration(s.commands.ExpFloat64() * float64(s.cluster.options.gap)).Truncate(time.Microsecond)
	s.cluster.World.After(gap, func() {
		if s.cluster.resting {
			return
		}
		s.command()
		s.begin()
	})
}

// command wants something of a region. A merge wants its neighbour on the same
// machines, so most regions of a kind that cannot be merged are moved towards it.
func (s *scheduler) command() {
	regions := s.sorted()
	if len(regions) == 0 {
		return
	}
	i := s.commands.IntN(len(regions))
	k := regions[i]
	kind := min(merge, operator(s.commands.IntN(int(operatorKinds)+2))) // a merge takes several commands
	if k.leader == nil || !s.cluster.options.operators[kind] {
		return
	}
	var answer *pdpb.RegionHeartbeatResponse
	if ill := s.removable(k); ill != nil && s.commands.IntN(2) == 0 {
		s.instruct(k, change(eraftpb.ConfChangeType_RemoveNode, ill))
		return
	}
	switch kind {
	case merge:
		neighbour := s.neighbour(regions, i)
		if neighbour == nil {
			return
		}
		answer = s.towards(k, neighbour)
	case split:
		if len(regions) < mostRegions {
			answer = s.split(k)
		}
	default:
		answer = s.move(k, kind)
	}
	if answer != nil {
		s.instruct(k, answer)
	}
}

// neighbour is the region on one side of the i-th, nil if none is known there or the two must
// not be merged.
func (s *scheduler) neighbour(regions []*knownRegion, i int) *knownRegion {
	if s.commands.IntN(2) == 0 {
		if i+1 < len(regions) && adjacent(regions[i].region, regions[i+1].region) && !s.cluster.keepsBound(regions[i].region.EndKey) {
			return regions[i+1]
		}
		return nil
	}
	if i > 0 && adjacent(regions[i-1].region, regions[i].region) && !s.cluster.keepsBound(regions[i].region.StartKey) {
		return regions[i-1]
	}
	return nil
}

func (s *scheduler) split(k *knownRegion) *pdpb.RegionHeartbeatResponse {
	wanted := &pdpb.SplitRegion{Policy: pdpb.CheckPolicy_USEKEY}
	for range 1 + s.commands.IntN(3)*s.commands.IntN(2) {
		if key := splitKeyIn(k.region, s.commands); key != nil {
			wanted.Keys = append(wanted.Keys, s.cluster.bound(key))
		}
	}
	if len(wanted.Keys) == 0 {
		return nil
	}
	return &pdpb.RegionHeartbeatResponse{SplitRegion: wanted}
}

// move wants a change of who holds the region.
func (s *scheduler) move(k *knownRegion, kind operator) *pdpb.RegionHeartbeatResponse {
	voters, learners, free := s.places(k.region)
	switch kind {
	case transferLeader:
		return transferTo(pick(s.commands, voters))
	case addLearner, addVoter:
		if len(free) == 0 {
			return nil
		}
		peer := &metapb.Peer{Id: s.newID(), StoreId: free[s.commands.IntN(len(free))]}
		if kind == addLearner {
			return change(eraftpb.ConfChangeType_AddLearnerNode, peer)
		}
		return change(eraftpb.ConfChangeType_AddNode, peer)
	case promote:
		return changePeer(eraftpb.ConfChangeType_AddNode, pick(s.commands, learners))
	case demote:
		return changePeer(eraftpb.ConfChangeType_AddLearnerNode, pick(s.commands, voters))
	case remove:
		return changePeer(eraftpb.ConfChangeType_RemoveNode, pick(s.commands, k.region.Peers))
	case swap:
		return swapped(pick(s.commands, learners), pick(s.commands, voters))
	case split, merge, operatorKinds:
	}
	return nil
}

// places are who holds a region, and where there is no peer of it.
func (s *scheduler) places(r *metapb.Region) (voters, learners []*metapb.Peer, free []uint64) {
	for _, p := range r.Peers {
		if p.Role == metapb.PeerRole_Voter {
			voters = append(voters, p)
		}
		if p.Role == metapb.PeerRole_Learner {
			learners = append(learners, p)
		}
	}
	for store := range uint64(s.cluster.options.machines) {
		if region.PeerOn(r, store+1) == nil {
			free = append(free, store+1)
		}
	}
	return voters, learners, free
}

// towards wants a region to be merged into a neighbour, or one step on the way.
func (s *scheduler) towards(k, target *knownRegion) *pdpb.RegionHeartbeatResponse {
	for _, p := range k.region.Peers {
		if p.Role != metapb.PeerRole_Voter {
			if p.Role == metapb.PeerRole_Learner {
				return change(eraftpb.ConfChangeType_AddNode, p)
			}
			return nil
		}
	}
	for _, wanted := range target.region.Peers {
		if region.PeerOn(k.region, wanted.StoreId) == nil {
			return change(eraftpb.ConfChangeType_AddLearnerNode, &metapb.Peer{Id: s.newID(), StoreId: wanted.StoreId})
		}
	}
	for _, p := range k.region.Peers {
		if region.PeerOn(target.region, p.StoreId) == nil {
			if p.Id == k.leader.Id {
				return transferTo(pick(s.commands, k.region.Peers))
			}
			return change(eraftpb.ConfChangeType_RemoveNode, p)
		}
	}
	return &pdpb.RegionHeartbeatResponse{Merge: &pdpb.Merge{Target: target.region}}
}

// mend wants the next step on the way of a region to health: no learners, as many
// voters as there were.
func (s *scheduler) mend(k *knownRegion, _ *pdpb.RegionHeartbeatRequest) {
	voters, learners, free := s.places(k.region)
	want := s.cluster.options.replicas
	var answer *pdpb.RegionHeartbeatResponse
	switch {
	case k.leader == nil || len(voters)+len(learners) < len(k.region.Peers): // joint: it ends by itself
	case s.ill(k) != nil:
		answer = change(eraftpb.ConfChangeType_RemoveNode, s.ill(k))
	case len(learners) > 0 && len(voters) < want:
		answer = change(eraftpb.ConfChangeType_AddNode, learners[0])
	case len(learners) > 0:
		answer = change(eraftpb.ConfChangeType_RemoveNode, learners[0])
	case len(voters) > want:
		for _, p := range voters {
			if p.Id != k.leader.Id {
				answer = change(eraftpb.ConfChangeType_RemoveNode, p)
			}
		}
	case len(voters) < want && len(free) > 0:
		answer = change(eraftpb.ConfChangeType_AddLearnerNode, &metapb.Peer{Id: s.newID(), StoreId: free[0]})
	}
	if answer != nil {
		s.instruct(k, answer)
	}
}

// ill is a replica whose store says that it is damaged, nil if there is none that
// can go.
func (s *scheduler) ill(k *knownRegion) *metapb.Peer {
	for _, p := range k.region.Peers {
		if s.damaged[p.Id] && p.Id != k.leader.Id {
			return p
		}
	}
	return nil
}

// well reports whether mend has nothing to want.
func (s *scheduler) well(r *metapb.Region) bool {
	voters, _, _ := s.places(r)
	return len(voters) == s.cluster.options.replicas && len(r.Peers) == len(voters)
}

func pick(r *rand.Rand, peers []*metapb.Peer) *metapb.Peer {
	if len(peers) == 0 {
		return nil
	}
	return peers[r.IntN(len(peers))]
}

func transferTo(p *metapb.Peer) *pdpb.RegionHeartbeatResponse {
	if p == nil {
		return nil
	}
	return &pdpb.RegionHeartbeatResponse{TransferLeader: &pdpb.TransferLeader{Peer: p, Peers: []*metapb.Peer{p}}}
}

func changePeer(kind eraftpb.ConfChangeType, p *metapb.Peer) *pdpb.RegionHeartbeatResponse {
	if p == nil {
		return nil
	}
	return change(kind, p)
}

// change wants one peer to be another.
func change(kind eraftpb.ConfChangeType, p *metapb.Peer) *pdpb.RegionHeartbeatResponse {
	return &pdpb.RegionHeartbeatResponse{ChangePeer: changeOf(kind, p)}
}

func changeOf(kind eraftpb.ConfChangeType, p *metapb.Peer) *pdpb.ChangePeer {
	role := metapb.PeerRole_Voter
	if kind == eraftpb.ConfChangeType_AddLearnerNode {
		role = metapb.PeerRole_Learner
	}
	return &pdpb.ChangePeer{ChangeType: kind, Peer: &metapb.Peer{Id: p.Id, StoreId: p.StoreId, Role: role}}
}

// swapped wants a learner and a voter to change places in one step.
func swapped(learner, voter *metapb.Peer) *pdpb.RegionHeartbeatResponse {
	if learner == nil || voter == nil {
		return nil
	}
	return &pdpb.RegionHeartbeatResponse{ChangePeerV2: &pdpb.ChangePeerV2{Changes: []*pdpb.ChangePeer{
		changeOf(eraftpb.ConfChangeType_AddNode, learner), changeOf(eraftpb.ConfChangeType_AddLearnerNode, voter),
	}}}
}
