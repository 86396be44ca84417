package peer

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raftstore/keys"
)

// A store misses a split if a snapshot skips the entry, or if its replica is removed first. The
// new region's leader then creates the replica there. But a region cannot elect a leader while
// most of its replicas are missing or down, so a candidate supplies the missing ones:
//
//  1. A peer that has known no leader for strandedTimeouts adds the region's range to its
//     requests for pre-votes (CreatesPeer).
//  2. The store creates a newcomer, which rejects the request without a term (missingReplica).
//  3. The candidate sends it a snapshot, in the term of the snapshot's last entry. That needs no
//     leader, because applied entries are committed. The message says that its sender does not lead.
//  4. The replica takes part in the next election, like any replica that lags.
//
// This is safe only for a peer that has never voted or acknowledged an entry. Any other has a log
// or a tombstone, and the store creates no newcomer in its place. A disk that is or may be an
// older copy may lack both, so its newcomers do not respond.
// docs/adr/0009-replicas-come-and-go.md has the whole argument.

// strandedTimeouts is how many election time-outs a region gets to elect a leader without help.
const strandedTimeouts = 2

// diskCompared is the context of a response of step 2 from a store that has ruled out an older
// copy. A candidate of 0.6.0 looks for it.
const diskCompared = "compared"

// tickStranded counts the ticks for which the region has had no leader. Two replicas that the
// region has removed hear each other, so silence alone would never make them ask for its leader.
func (p *Peer) tickStranded(out *Output) {
	if p.leaderless++; p.role.Leader != 0 || !p.initialised() {
		p.leaderless = 0
	}
	if p.stranded() && uint64(p.leaderless)%p.config.StaleTicks == 0 {
		out.Tasks = append(out.Tasks, &FindLeader{Region: p.region, Self: p.self})
	}
}

// stranded reports whether this peer supplies missing replicas.
func (p *Peer) stranded() bool {
	return p.leaderless >= strandedTimeouts*p.config.ElectionTicksMax && p.role.Leader == 0
}

// offersReplica reports whether m is the request of step 1. The range of a region that holds all
// keys cannot be told from no range, so such a region makes no offers.
func offersReplica(m *raft_serverpb.RaftMessage) bool {
	return m.Message.GetMsgType() == eraftpb.MessageType_MsgRequestPreVote && len(m.StartKey)+len(m.EndKey) > 0
}

// missingReplica reports whether m is the response of step 2.
func missingReplica(m *raft_serverpb.RaftMessage) bool {
	return m.Message.GetMsgType() == eraftpb.MessageType_MsgRequestPreVoteResponse && m.Message.Term == 0
}

// mayHaveForgotten reports whether this newcomer may stand in for a replica that its disk has lost.
func (p *Peer) mayHaveForgotten(out *Output) bool {
	return !p.promises() && (p.config.Restored || out.Uncompared)
}

// onMissedSplit handles the messages of steps 1 and 2, and a snapshot of step 3 that this peer must
// not take. It reports whether m was one of these. Raft must not see them.
func (p *Peer) onMissedSplit(m *raft_serverpb.RaftMessage, out *Output) bool {
	switch {
	case offersReplica(m) && !p.promises():
		p.answerOffer(m, out)
		return true
	case missingReplica(m):
		p.supply(m, out)
		return true
	case m.Message.GetMsgType() == eraftpb.MessageType_MsgSnapshot:
		// The store may have asked for it before it was restored.
		return p.mayHaveForgotten(out) && m.Message.From != p.raft.Leader()
	}
	return false
}

// answerOffer is step 2.
func (p *Peer) answerOffer(m *raft_serverpb.RaftMessage, out *Output) {
	switch {
	case p.mayHaveForgotten(out):
	case p.raft.Term() <= keys.InitialTerm:
		p.silence = 0
		response := p.address(m.FromPeer)
		response.Message = &eraftpb.Message{
			MsgType: eraftpb.MessageType_MsgRequestPreVoteResponse, From: p.self.Id, To: m.FromPeer.Id,
			Reject: true, Context: []byte(diskCompared),
		}
		out.Messages = append(out.Messages, response)
	case p.silence >= uint64(p.config.ElectionTicksMax):
		// This newcomer has heard a leader, so its Raft would reject the candidate's snapshot. That
		// leader is silent now, and the next request creates another newcomer.
		out.Lifecycle = append(out.Lifecycle, &Unwanted{Region: p.region.Id, Peer: p.self.Id})
	}
}

// supply sends the snapshot of step 3. If none is built yet, the next response finds one. An
// older copy must not gain a voter this way, because it may lack entries that it has acknowledged.
func (p *Peer) supply(m *raft_serverpb.RaftMessage, out *Output) {
	to := m.FromPeer
	if !p.stranded() || out.Uncompared || slices.ContainsFunc(p.snapshots.sending, func(s sentSnapshot) bool { return s.to == to.Id }) {
		return
	}
	if built, err := p.snapshots.give(keys.InitialIndex, to.Id); err == nil {
		offer := p.address(to)
		offer.Message = &eraftpb.Message{
			MsgType: eraftpb.MessageType_MsgSnapshot, From: p.self.Id, To: to.Id, Term: built.Metadata.Term, Snapshot: built,
			Reject: true, // the term may have another leader
		}
		p.sendSnapshot(offer, out)
	}
}
