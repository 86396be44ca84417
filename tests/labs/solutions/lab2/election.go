package lab2

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
)

// resetTimer restarts the election timer: elapsed is 0, and timeout is drawn again from
// [cfg.ElectionTicks, cfg.ElectionTicksMax) with cfg.Rand.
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

// checkTerm sees every message first, and reports whether Step should handle it.
//
// A message of a later term makes the node a follower in that term, and is handled. One of
// an earlier term is not handled. If that is a MsgHeartbeat, MsgAppend or MsgSnapshot, its
// sender believes that it still leads: send it a MsgAppendResponse with Reject, from which
// it learns the term.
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

// onHeartbeat follows the sender, restarts the election timer and sends a
// MsgHeartbeatResponse. It also raises commit to m.Commit, which matters from lab 2b on.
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

// onRequestVote sends a MsgRequestVoteResponse, with Reject unless it grants the vote.
//
// It grants the vote if it has voted for no other candidate in this term, and the
// candidate's log, which ends at m.Index in m.LogTerm, is at least as up to date as n.log
// (section 5.4.1 of the paper). Only a granted vote restarts the election timer.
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

// tickElection is a tick of a follower or candidate; Tick has raised elapsed. It campaigns
// if the timer has run out and mayCampaign allows it.
//
//lab:gap 2a.3
func (n *Node) tickElection() {
	if n.elapsed >= n.timeout && n.mayCampaign() {
		n.campaign()
	}
}

// campaign makes the node a candidate in the next term, without a leader, with no vote but
// its own and with a new timer. It sends a MsgRequestVote, with the end of its log in Index
// and LogTerm, to each of peers that isVoter. If its own vote is a quorum already
// (hasQuorum), it becomes the leader.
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

// onVoteResponse records a granted vote, and becomes the leader once the votes are a quorum
// (hasQuorum). The network may deliver a response twice.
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

// becomeLeader sets role and leader. It calls resetProgress, then appends an entry without
// data (Term and Index only) to its log, and sends heartbeats. In that order the first append
// to each member begins with the new entry. It sends no entries: in lab 2b the responses to
// the heartbeats start that.
//
//lab:gap 2a.4
func (n *Node) becomeLeader() {
	n.role, n.leader = raft.Leader, n.id
	n.resetProgress()
	n.log.append(&eraftpb.Entry{Term: n.term, Index: n.log.lastIndex() + 1})
	n.sendHeartbeats()
}

// tickLeader is a tick of a leader; Tick has raised elapsed. It sends heartbeats every
// cfg.HeartbeatTicks.
//
//lab:gap 2a.4
func (n *Node) tickLeader() {
	if n.elapsed >= n.cfg.HeartbeatTicks {
		n.sendHeartbeats()
	}
}

// sendHeartbeats sets elapsed to 0 and sends a MsgHeartbeat to each of peers.
//
// A follower believes a heartbeat's Commit without comparing logs. So Commit is the leader's
// commit index, but at most the match in that member's progress (0 throughout lab 2a).
//
//lab:gap 2a.4
func (n *Node) sendHeartbeats() {
	n.elapsed = 0
	for _, id := range n.peers() {
		n.send(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgHeartbeat, To: id, Commit: min(n.commit, n.progress[id].match)})
	}
}
