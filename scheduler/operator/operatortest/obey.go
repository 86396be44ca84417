package operatortest

import (
	"bytes"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// Obey returns the region after the command, and panics on an invalid one. Use Split and
// Merge for commands that involve two regions.
func Obey(old *cluster.Region, c *pdpb.RegionHeartbeatResponse) *cluster.Region {
	r := *old
	r.Meta = clone(old.Meta)
	r.PendingPeers = nil
	switch {
	case c.ChangePeer != nil:
		alter(&r, c.ChangePeer, false)
	case c.ChangePeerV2 != nil && len(c.ChangePeerV2.Changes) == 0:
		leave(&r)
	case c.ChangePeerV2 != nil:
		for _, x := range c.ChangePeerV2.Changes {
			alter(&r, x, len(c.ChangePeerV2.Changes) > 1)
		}
	case c.TransferLeader != nil:
		r.Leader = r.Peer(c.TransferLeader.Peer.StoreId)
	default:
		panic("operatortest: the command is not about one region's peers")
	}
	return &r
}

// Split cuts a region at the first key of the command; the right part keeps the id.
func Split(old *cluster.Region, c *pdpb.RegionHeartbeatResponse, newID func() uint64) (left, right *cluster.Region) {
	key := c.SplitRegion.Keys[0]
	l, r := *old, *old
	l.Meta, r.Meta = clone(old.Meta), clone(old.Meta)
	l.Meta.Id, l.Meta.EndKey, r.Meta.StartKey = newID(), key, key
	l.Meta.RegionEpoch.Version++
	r.Meta.RegionEpoch.Version++
	for _, p := range l.Meta.Peers {
		p.Id = newID()
	}
	l.Leader = l.Peer(old.Leader.StoreId)
	return &l, &r
}

// Merge returns the target, extended by the source's range.
func Merge(source, target *cluster.Region) *cluster.Region {
	t := *target
	t.Meta = clone(target.Meta)
	if bytes.Equal(t.Meta.StartKey, source.Meta.EndKey) {
		t.Meta.StartKey = source.Meta.StartKey
	} else {
		t.Meta.EndKey = source.Meta.EndKey
	}
	t.Meta.RegionEpoch.Version = max(t.Meta.RegionEpoch.Version, source.Meta.RegionEpoch.Version) + 1
	return &t
}

func clone(m *metapb.Region) *metapb.Region {
	c := &metapb.Region{Id: m.Id, StartKey: m.StartKey, EndKey: m.EndKey,
		RegionEpoch: &metapb.RegionEpoch{ConfVer: m.RegionEpoch.ConfVer, Version: m.RegionEpoch.Version}}
	for _, p := range m.Peers {
		own := *p
		c.Peers = append(c.Peers, &own)
	}
	return c
}

func alter(r *cluster.Region, c *pdpb.ChangePeer, joint bool) {
	r.Meta.RegionEpoch.ConfVer++
	p, role := r.PeerByID(c.Peer.Id), metapb.PeerRole_Voter
	switch {
	case c.ChangeType == eraftpb.ConfChangeType_RemoveNode:
		r.Meta.Peers = slices.DeleteFunc(r.Meta.Peers, func(x *metapb.Peer) bool { return x.Id == p.Id })
		return
	case c.ChangeType == eraftpb.ConfChangeType_AddNode && joint:
		role = metapb.PeerRole_IncomingVoter
	case c.ChangeType == eraftpb.ConfChangeType_AddLearnerNode && joint:
		role = metapb.PeerRole_DemotingVoter
	case c.ChangeType == eraftpb.ConfChangeType_AddLearnerNode:
		role = metapb.PeerRole_Learner
	}
	if p == nil {
		p = &metapb.Peer{Id: c.Peer.Id, StoreId: c.Peer.StoreId}
		r.Meta.Peers = append(r.Meta.Peers, p)
	}
	p.Role = role
}

func leave(r *cluster.Region) {
	for _, p := range r.Meta.Peers {
		switch p.Role {
		case metapb.PeerRole_IncomingVoter:
			p.Role = metapb.PeerRole_Voter
			r.Meta.RegionEpoch.ConfVer++
		case metapb.PeerRole_DemotingVoter:
			p.Role = metapb.PeerRole_Learner
			r.Meta.RegionEpoch.ConfVer++
		}
	}
}
