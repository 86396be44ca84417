package peer

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raftstore/keys"
)

// A store misses a split if a snapshot skips the entry, or if its replica is removed first. The
// new region's leader then creates the replica there. But a region cannot elect its first leader
// while most of its replicas are missing or down, so a candidate supplies the missing ones:
//
//  1. A peer whose log is still as the split began it, and that has known no leader for
//     strandedTimeouts, adds the region's range to its requests for pre-votes (CreatesPeer).
//  2. The store creates a newcomer, which rejects the request without a term (missingReplica).
//  3. The candidate sends it a snapshot in the split's term. That is the state that the split
//     would have given the replica, and needs no leader: it is committed by definition.
//  4. The replica takes part in the next election.
//
// A replica that has ever voted has a log or a tombstone, and the store creates no newcomer in
// its place. A restored disk may lack both, so its newcomers do not respond.

// strandedTimeouts is how many election time-outs a new region gets to elect a leader without help.
const strandedTimeouts = 2

// tickStranded counts the ticks for which a new region has had no leader. Two replicas that the
// region has removed hear each other, so silence alone would never make them ask for its leader.
func (p *Peer) tickStranded(out *Output) {
	if p.leaderless++; p.role.Leader != 0 || p.lastIndex != keys.InitialIndex {
		p.leaderless = 0
	}
	if p.stranded() && uint64(p.leaderless)%p.config.StaleTicks == 0 {
		out.Tasks = append(out.Tasks, &FindLeader{Region: p.region, Self: p.self})
	}
}

// stranded reports whether this peer supplies missing replicas.
func (p *Peer) stranded() bool {
	return p.leaderless >= strandedTimeouts*p.config.ElectionTicksMax && p.role.Leader == 0 && p.lastIndex == keys.InitialIndex
}

// offersReplica reports whether m is the request of step 1. A region that was split off has an end key.
func offersReplica(m *raft_serverpb.RaftMessage) bool {
	return m.Message.GetMsgType() == eraftpb.MessageType_MsgRequestPreVote && len(m.EndKey) > 0
}

// missingReplica reports whether m is the response of step 2.
func missingReplica(m *raft_serverpb.RaftMessage) bool {
	return m.Message.GetMsgType() == eraftpb.MessageType_MsgRequestPreVoteResponse && m.Message.Term == 0
}

// onMissedSplit handles the messages of steps 1 and 2, and reports whether m was one. Raft
// must not see those.
func (p *Peer) onMissedSplit(m *raft_serverpb.RaftMessage, out *Output) bool {
	switch {
	case offersReplica(m) && !p.promises():
		// A newcomer that has heard a leader would reject the split's term. It expires instead,
		// and a later request creates it again.
		if p.config.Restored || p.raft.Term() > keys.InitialTerm {
			return true
		}
		p.silence = 0
		response := p.address(m.FromPeer)
		response.Message = &eraftpb.Message{MsgType: eraftpb.MessageType_MsgRequestPreVoteResponse, From: p.self.Id, To: m.FromPeer.Id, Reject: true}
		out.Messages = append(out.Messages, response)
		return true
	case missingReplica(m):
		p.supply(m, out)
		return true
	}
	return false
}

// supply sends the snapshot of step 3. If none is built yet, the next response finds one.
func (p *Peer) supply(m *raft_serverpb.RaftMessage, out *Output) {
	to := m.FromPeer
	if !p.stranded() || slices.ContainsFunc(p.snapshots.sending, func(s sentSnapshot) bool { return s.to == to.Id }) {
		return
	}
	if built, err := p.snapshots.give(keys.InitialIndex, to.Id); err == nil {
		offer := p.address(to)
		offer.Message = &eraftpb.Message{MsgType: eraftpb.MessageType_MsgSnapshot, From: p.self.Id, To: to.Id, Term: keys.InitialTerm, Snapshot: built}
		p.sendSnapshot(offer, out)
	}
}
