package members

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
)

// Of returns the Raft configuration that a descriptor describes.
func Of(r *metapb.Region) (c eraftpb.ConfState) {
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
