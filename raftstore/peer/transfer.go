package peer

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"

	"github.com/flotillakv/flotilla/internal/fitness"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// During a leadership transfer (raft/transfer.go has the steps) the leader proposes
// nothing and has no lease. Writes wait; they are redirected to the new leader, or
// proposed if the transfer fails. A transfer ends within an election time-out.

// beginTransfer starts a transfer to the best of the named peers. It answers the request
// without waiting for the outcome.
func (p *Peer) beginTransfer(m *ProposeAdmin, stores *Stores) error {
	named := m.Command.GetTransferLeader()
	candidates := named.GetPeers()
	if len(candidates) == 0 && named.GetPeer() != nil {
		candidates = []*metapb.Peer{named.GetPeer()}
	}
	to := p.bestOf(candidates, stores)
	if to == 0 {
		return &region.Refused{Region: p.region.Id, Why: "no transfer target is a live, up-to-date voter other than the leader"}
	}
	if p.transferring() && p.role.Transferee != to && region.Joint(p.region) {
		// Raft hands over by itself when a change demotes the leader. Another transfer would void the
		// successor's campaign, and leave the region without a leader for a time-out.
		return &region.Refused{Region: p.region.Id, Why: "the leader is already handing over to another voter"}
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

// successorAfter returns the peer to which clients are redirected until a leader is known.
func (p *Peer) successorAfter(before raft.RoleState) uint64 {
	switch {
	case p.leads() || p.role.Leader != 0:
		return 0
	case before.Transferee != 0:
		return before.Transferee
	}
	return p.successor
}

// transferring reports whether leadership is being transferred.
func (p *Peer) transferring() bool { return p.leads() && p.role.Transferee != 0 }

// bestOf returns a candidate that is a live voter and needs no snapshot, or 0 if there is none. It
// prefers the least weak store, and then the longest log.
func (p *Peer) bestOf(candidates []*metapb.Peer, stores *Stores) (best uint64) {
	var match uint64
	var least fitness.Weakness
	first := p.log.FirstIndex()
	for _, m := range p.raft.Status().Progress {
		known := region.PeerByID(p.region, m.ID)
		weakness := fitness.Condition(stores.Of(known.GetStoreId()).Condition).Weakness()
		switch {
		case known == nil || m.ID == p.self.Id || !votes(known):
		case m.Match+1 < first || p.silenceOf(m, stores) >= p.electionTimeout():
		case !slices.ContainsFunc(candidates, func(c *metapb.Peer) bool { return c.GetId() == m.ID }):
		case best == 0 || weakness < least || weakness == least && m.Match > match:
			best, match, least = m.ID, m.Match, weakness
		}
	}
	return best
}

// votes reports whether a member may lead, now and when a joint configuration is left.
func votes(p *metapb.Peer) bool {
	return p.Role == metapb.PeerRole_Voter || p.Role == metapb.PeerRole_IncomingVoter
}
