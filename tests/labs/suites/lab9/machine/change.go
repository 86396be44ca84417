package machine

import (
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/raft/confchange"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Change changes the members of a region. One step takes effect at once. Several steps enter a
// joint configuration, and a Change without steps leaves it.
type Change struct {
	Steps []*pdpb.ChangePeer
}

// ConfChange returns a command with a Change in the form that Raft's ProposeConfChange and
// ApplyConfChange take. CommandOf finds the whole command in the resulting entry.
func (c Command) ConfChange() *eraftpb.ConfChangeV2 {
	cc := c.Change.forRaft()
	cc.Context = c.Encode()
	return cc
}

func (c *Change) forRaft() *eraftpb.ConfChangeV2 {
	cc := &eraftpb.ConfChangeV2{}
	for _, s := range c.Steps {
		cc.Changes = append(cc.Changes, &eraftpb.ConfChangeSingle{ChangeType: s.ChangeType, NodeId: s.Peer.Id})
	}
	if len(c.Steps) > 1 {
		cc.Transition = eraftpb.ConfChangeTransition_Explicit
	}
	return cc
}

// After returns a new descriptor with the changed peers and a higher ConfVer. It returns an error
// if the change does not fit r.
func (c *Change) After(r *metapb.Region) (*metapb.Region, error) {
	conf, err := confchange.After(new(ConfStateOf(r)), c.forRaft())
	if err != nil {
		return nil, err
	}
	candidates := slices.Clone(r.Peers)
	for _, s := range c.Steps {
		onStore, withID := region.PeerOn(r, s.Peer.StoreId), region.PeerByID(r, s.Peer.Id)
		if onStore != withID {
			return nil, fmt.Errorf("peer %d on store %d shares its id or its store with another peer", s.Peer.Id, s.Peer.StoreId)
		}
		if withID == nil {
			candidates = append(candidates, s.Peer)
		}
	}
	next := Clone(r)
	next.Peers = nil
	for _, p := range candidates {
		role, stays := roleIn(conf, p.Id)
		if stays {
			next.Peers = append(next.Peers, &metapb.Peer{Id: p.Id, StoreId: p.StoreId, Role: role})
		}
		if old := region.PeerByID(r, p.Id); stays != (old != nil) || stays && role != old.Role {
			next.RegionEpoch.ConfVer++
		}
	}
	if next.RegionEpoch.ConfVer == r.RegionEpoch.ConfVer {
		return nil, fmt.Errorf("the change leaves the peers of region %d as they are", r.Id)
	}
	return next, nil
}

func roleIn(conf eraftpb.ConfState, id uint64) (_ metapb.PeerRole, member bool) {
	incoming, outgoing := slices.Contains(conf.Voters, id), slices.Contains(conf.VotersOutgoing, id)
	switch {
	case incoming && (outgoing || len(conf.VotersOutgoing) == 0):
		return metapb.PeerRole_Voter, true
	case incoming:
		return metapb.PeerRole_IncomingVoter, true
	case outgoing:
		return metapb.PeerRole_DemotingVoter, true
	}
	return metapb.PeerRole_Learner, slices.Contains(conf.Learners, id)
}

// ConfStateOf returns a descriptor's peers as Raft's members. A nil descriptor has none.
func ConfStateOf(r *metapb.Region) (conf eraftpb.ConfState) {
	for _, p := range r.GetPeers() {
		switch p.Role {
		case metapb.PeerRole_Learner:
			conf.Learners = append(conf.Learners, p.Id)
		case metapb.PeerRole_DemotingVoter:
			conf.LearnersNext = append(conf.LearnersNext, p.Id)
		default:
			conf.Voters = append(conf.Voters, p.Id)
		}
		if region.Joint(r) && (p.Role == metapb.PeerRole_Voter || p.Role == metapb.PeerRole_DemotingVoter) {
			conf.VotersOutgoing = append(conf.VotersOutgoing, p.Id)
		}
	}
	return conf
}

// Clone returns a copy of a descriptor whose epoch and peers may be changed.
func Clone(r *metapb.Region) *metapb.Region {
	c := &metapb.Region{Id: r.Id, StartKey: r.StartKey, EndKey: r.EndKey, RegionEpoch: new(*r.RegionEpoch)}
	for _, p := range r.Peers {
		c.Peers = append(c.Peers, new(*p))
	}
	return c
}
