package peer

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
)

// MembersOf returns the Raft configuration that a descriptor describes.
//
// A descriptor shows a joint configuration in the roles of its peers, so a store keeps no other
// record of the members. MembersOf does not validate the descriptor.
func MembersOf(r *metapb.Region) (c eraftpb.ConfState) {
	var outgoing []uint64
	joint := false
	for _, p := range r.Peers {
		switch p.Role {
		case metapb.PeerRole_Learner:
			c.Learners = append(c.Learners, p.Id)
		case metapb.PeerRole_IncomingVoter:
			c.Voters = append(c.Voters, p.Id)
			joint = true
		case metapb.PeerRole_DemotingVoter:
			outgoing = append(outgoing, p.Id)
			c.LearnersNext = append(c.LearnersNext, p.Id)
			joint = true
		default:
			c.Voters = append(c.Voters, p.Id)
			outgoing = append(outgoing, p.Id)
		}
	}
	if joint {
		c.VotersOutgoing, c.AutoLeave = outgoing, true
	}
	return c
}
