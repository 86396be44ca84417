package peer

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Handing leadership on (raft/transfer.go has the steps). While it lasts nothing
// is proposed and there is no lease; writes wait here, and go on to the new leader
// or, when it did not come to be, into the log. It ends within an election time-out.

// beginTransfer hands leadership to the named peer, or to the best of those named.
// Whoever asked is answered now: the change of leadership will show.
func (p *Peer) beginTransfer(m *ProposeAdmin) error {
	named := m.Command.GetTransferLeader()
	candidates := named.GetPeers()
	if len(candidates) == 0 && named.GetPeer() != nil {
		candidates = []*metapb.Peer{named.GetPeer()}
	}
	to := p.bestOf(candidates)
	if to == 0 {
		return &region.Refused{Region: p.region.Id, Why: "no other voter that was named is alive and has the log"}
	}
	if err := p.raft.TransferLeader(to); err != nil {
		return p.refusal(err)
	}
	response := &raft_cmdpb.AdminResponse{
		CmdType: raft_cmdpb.AdminCmdType_TransferLeader, TransferLeader: &raft_cmdpb.TransferLeaderResponse{},
	}
	apply.AnswerAdmin(m.Reply, response)
	return nil
}

// successorAfter is whom clients are sent to while the new leader has not shown itself.
func (p *Peer) successorAfter(before raft.RoleState) uint64 {
	switch {
	case p.leads() || p.role.Leader != 0:
		return 0
	case before.Transferee != 0:
		return before.Transferee
	}
	return p.successor
}

// transferring says that leadership is being handed on.
func (p *Peer) transferring() bool { return p.leads() && p.role.Transferee != 0 }

// bestOf is the one among candidates that would lead soonest, 0 if none could: a
// live voter that the log can still reach; of several the one that has most of it.
func (p *Peer) bestOf(candidates []*metapb.Peer) (best uint64) {
	var match uint64
	first := p.log.FirstIndex()
	for _, m := range p.raft.Status().Progress {
		known := region.PeerByID(p.region, m.ID)
		switch {
		case known == nil || m.ID == p.self.Id || !votes(known):
		case m.Match+1 < first || m.Silent >= uint64(p.config.ElectionTicks):
		case !slices.ContainsFunc(candidates, func(c *metapb.Peer) bool { return c.GetId() == m.ID }):
		case best == 0 || m.Match > match:
			best, match = m.ID, m.Match
		}
	}
	return best
}

// votes says whether a member may lead, now and when a joint configuration is left.
func votes(p *metapb.Peer) bool {
	return p.Role == metapb.PeerRole_Voter || p.Role == metapb.PeerRole_IncomingVoter
}
