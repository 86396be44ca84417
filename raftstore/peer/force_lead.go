package peer

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/raft_cmdpb"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// How a region goes on whose majority is lost for good; raft/forced.go has the reasons:
//
//  1. The scheduler, told by a user, chooses the replica with the best log and says
//     ForceLead there. It must be said again until it has come to something.
//  2. The peer leads (View.Forced). Whatever it is asked, it answers
//     region.Recovering, but for changes of members.
//  3. The scheduler has the lost voters demoted, by an ordinary change of members.
//  4. When that is applied the peer is an ordinary leader and reports the region; the
//     lost replicas are removed and replaced as learners always are.

// ForceLead asks the peer to lead although the replicas on the lost stores, and with
// them a majority, are gone for good. Reply is told whether it has begun.
type ForceLead struct {
	Lost  []uint64 // stores
	Reply apply.Reply
}

func (*ForceLead) peerMsg() {}

func (p *Peer) onForceLead(m *ForceLead, out *Output) {
	if !p.forcible {
		m.Reply.Answer(errUnsupported) // and an old copy stays quarantined
		return
	}
	if p.state == quarantined {
		p.acceptOldCopy(out)
	}
	var lost []uint64
	for _, other := range p.region.Peers {
		if slices.Contains(m.Lost, other.StoreId) {
			lost = append(lost, other.Id)
		}
	}
	if p.merge.closed() {
		// As source it takes no change of members, and cannot say by itself what became
		// of the merge.
		m.Reply.Answer(&region.Merging{Region: p.region.Id})
		return
	}
	p.raft.Wake()
	m.Reply.Answer(p.raft.ForceLead(lost))
}

// changesMembers says whether a command is one that a forced leader takes.
func changesMembers(r *raft_cmdpb.AdminRequest) bool {
	return r.GetCmdType() == raft_cmdpb.AdminCmdType_ChangePeer || r.GetCmdType() == raft_cmdpb.AdminCmdType_ChangePeerV2
}
