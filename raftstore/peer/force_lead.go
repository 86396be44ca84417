package peer

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/raft_cmdpb"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Recovery of a region that has lost its majority permanently (raft/forced.go has the
// reasons):
//
//  1. At an operator's request, the scheduler sends ForceLead to the replica with the
//     best log, and repeats it until it takes effect.
//  2. The peer leads (View.Forced). It rejects all requests with region.Recovering, except
//     membership changes and the write of a floor, which ends reads of the incomplete past.
//  3. Once the floor is applied, the scheduler has the lost voters demoted, by an ordinary
//     membership change. A learner that leads because no voter is left becomes a voter in the same
//     change.
//  4. When that is applied the peer is an ordinary leader and reports the region; the
//     lost replicas are removed and replaced as learners always are.
//
// A voter that counts as lost may be alive without a replica. It gets no snapshot from before its
// demotion, with which such voters could elect a second leader.
//
// A replica that cannot lead at all gives its rows to new regions instead (dissolve.go).

// ForceLead asks the peer to lead although the replicas on the lost stores, and with them
// a majority, are gone permanently. Reply gets nil once the election has begun or, for an
// old copy that completes a majority, is due.
type ForceLead struct {
	Lost  []uint64 // stores
	Reply apply.Reply
}

func (*ForceLead) peerMsg() {}

func (p *Peer) onForceLead(m *ForceLead) {
	if !p.can.force {
		m.Reply.Answer(errUnsupported)
		return
	}
	var lost []uint64
	for _, other := range p.region.Peers {
		if slices.Contains(m.Lost, other.StoreId) {
			lost = append(lost, other.Id)
		}
	}
	if p.merge.closed() {
		// A merge source accepts no membership change, and cannot determine the outcome of the
		// merge alone.
		m.Reply.Answer(&region.Merging{Region: p.region.Id})
		return
	}
	p.raft.Wake()
	err := p.raft.ForceLead(lost)
	if p.state == quarantined {
		err = p.beginCandidacy(err)
	}
	m.Reply.Answer(err)
}

// changesMembers reports whether a command is one that a forced leader takes.
func changesMembers(r *raft_cmdpb.AdminRequest) bool {
	return r.GetCmdType() == raft_cmdpb.AdminCmdType_ChangePeer || r.GetCmdType() == raft_cmdpb.AdminCmdType_ChangePeerV2
}
