package lab2

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
)

// resetTimer restarts the election timer, which is elapsed and timeout. Each wait has a new random
// length in [cfg.ElectionTicks, cfg.ElectionTicksMax). The only source of randomness is cfg.Rand.
//
//lab:gap 2a.1
func (n *Node) resetTimer() {
	n.elapsed = 0
	n.timeout = n.cfg.ElectionTicks + n.cfg.Rand.IntN(n.cfg.ElectionTicksMax-n.cfg.ElectionTicks)
}

// becomeFollower makes the node a follower of leader (0 if unknown) in term, which is the
// present term or a later one. A vote lasts as long as its term. The timer keeps running.
//
//lab:gap 2a.1
func (n *Node) becomeFollower(term, leader uint64) {
	if term > n.term {
		n.term, n.vote = term, 0
	}
	n.role, n.leader = raft.Follower, leader
	n.transfer = transfer{}
}

// checkTerm sees every message first, and reports whether Step should handle it. The handlers rely
// on seeing only messages of the node's own term.
//
// No node stays behind a term that it has seen, and it enters that term as a follower. A message of
// an earlier term changes nothing. But the sender of such a MsgHeartbeat, MsgAppend or MsgSnapshot
// believes that it still leads, and must learn the term from a MsgAppendResponse with Reject.
//
//lab:gap 2a.1
func (n *Node) checkTerm(m *eraftpb.Message) bool {
	if m.Term > n.term {
		n.becomeFollower(m.Term, 0)
	}
	if m.Term == n.term {
		return true
	}
	switch m.MsgType {
	case eraftpb.MessageType_MsgHeartbeat, eraftpb.MessageType_MsgAppend, eraftpb.MessageType_MsgSnapshot:
		n.send(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgAppendResponse, To: m.From, Reject: true})
	}
	return false
}

// onHeartbeat handles a MsgHeartbeat, whose response is a MsgHeartbeatResponse.
//
// A node that has just heard the leader of its term is a follower of that leader, with a whole
// election time-out ahead of it. Its log is committed at least up to m.Commit, which matters from
// lab 2b on.
//
//lab:gap 2a.1
func (n *Node) onHeartbeat(m *eraftpb.Message) {
	n.follow(m.From)
	n.commitTo(m.Commit)
	n.send(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgHeartbeatResponse, To: m.From})
}

// follow records a message from the leader of this term.
func (n *Node) follow(leader uint64) {
	n.becomeFollower(n.term, leader)
	n.resetTimer()
}

// commitTo raises the commit index.
func (n *Node) commitTo(index uint64) { n.commit = max(n.commit, index) }

// onRequestVote handles a MsgRequestVote of a candidate whose log ends at m.Index in m.LogTerm. The
// response is a MsgRequestVoteResponse, with Reject unless the vote is granted.
//
// A node's one vote in a term goes to the first candidate whose log is at least as up to date as
// its own (section 5.4.1 of the paper), as often as that candidate asks. Ready persists the field
// vote. Only a granted vote restarts the election timer.
//
//lab:gap 2a.2
func (n *Node) onRequestVote(m *eraftpb.Message) {
	free := n.vote == 0 || n.vote == m.From
	upToDate := m.LogTerm > n.log.lastTerm() || m.LogTerm == n.log.lastTerm() && m.Index >= n.log.lastIndex()
	if !free || !upToDate {
		n.send(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgRequestVoteResponse, To: m.From, Reject: true})
		return
	}
	n.vote = m.From
	n.resetTimer()
	n.sendAfterSync(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgRequestVoteResponse, To: m.From})
}

// tickElection is a tick of a follower or candidate; Tick has raised elapsed. A node whose timer
// has run out starts an election, but never while mayCampaign is false.
//
//lab:gap 2a.3
func (n *Node) tickElection() {
	if n.elapsed >= n.timeout && n.mayCampaign() {
		n.campaign()
	}
}

// campaign starts an election in the next term. A new candidate knows no leader, has no vote but
// its own, and has a whole election time-out to win. A sole voter wins at once.
//
// Every other voter (peers, isVoter) gets a MsgRequestVote, with the candidate's last entry in
// Index and LogTerm.
//
//lab:gap 2a.3
func (n *Node) campaign() {
	n.term++
	n.role, n.leader, n.vote = raft.Candidate, 0, n.id
	n.votes = map[uint64]bool{n.id: true}
	n.resetTimer()
	for _, id := range n.peers() {
		if n.isVoter(id) {
			n.sendAfterSync(&eraftpb.Message{
				MsgType: eraftpb.MessageType_MsgRequestVote, To: id, Index: n.log.lastIndex(), LogTerm: n.log.lastTerm(),
			})
		}
	}
	n.countVotes()
}

// onVoteResponse handles a MsgRequestVoteResponse on a candidate. A candidate leads as soon as a
// quorum (hasQuorum) has granted it their votes. The network may deliver a response twice.
//
//lab:gap 2a.4
func (n *Node) onVoteResponse(m *eraftpb.Message) {
	if !m.Reject {
		n.votes[m.From] = true
	}
	n.countVotes()
}

func (n *Node) countVotes() {
	if n.hasQuorum(func(id uint64) bool { return n.votes[id] }) {
		n.becomeLeader()
	}
}

// becomeLeader makes the node the leader of its term, which the others learn from heartbeats.
//
// A new leader's log ends with an entry of its term without data. The given code relies on a
// progress for every member, with nothing from an earlier term (resetProgress). The first append to
// each member must begin with the new entry, but does not leave yet: in lab 2b the responses to
// heartbeats start replication.
//
//lab:gap 2a.4
func (n *Node) becomeLeader() {
	n.role, n.leader = raft.Leader, n.id
	n.resetProgress()
	n.log.append(&eraftpb.Entry{Term: n.term, Index: n.log.lastIndex() + 1})
	n.sendHeartbeats()
}

// tickLeader is a tick of a leader; Tick has raised elapsed, and never resets it. Every other
// member must get a heartbeat every cfg.HeartbeatTicks.
//
//lab:gap 2a.4
func (n *Node) tickLeader() {
	if n.elapsed >= n.cfg.HeartbeatTicks {
		n.sendHeartbeats()
	}
}

// sendHeartbeats starts a new heartbeat interval, with a MsgHeartbeat to every other member.
//
// A follower believes a heartbeat's Commit without comparing logs. So Commit is the highest index
// that is committed and that the recipient is known to match (0 throughout lab 2a).
//
//lab:gap 2a.4
func (n *Node) sendHeartbeats() {
	n.elapsed = 0
	for _, id := range n.peers() {
		n.send(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgHeartbeat, To: id, Commit: min(n.commit, n.progress[id].match)})
	}
}
