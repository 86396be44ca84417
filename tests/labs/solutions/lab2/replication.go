package lab2

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
)

// onAppend handles a MsgAppend, whose Entries follow the entry at m.Index with term m.LogTerm. For
// role, leader and timer it counts as a heartbeat. The response is one MsgAppendResponse.
//
// If the log has that entry, the append is accepted: the log then matches the leader's up to the
// last index that the message covers, which is the response's Index. m.Commit holds only that far.
// Entries are lost only from a conflict on, which is another term at the same index.
//
// An append with m.Index below commit is never rejected, even if the log no longer reaches back
// there. Committed entries match every later leader's, so an acceptance up to commit is enough.
//
// Any other append leaves the log as it is, and the response has Reject. Its other fields, such as
// Index and RejectHint, are yours: they tell your onRejection where to try again.
//
//lab:gap 2b.1
func (n *Node) onAppend(m *eraftpb.Message) {
	n.follow(m.From)
	if m.Index < n.commit {
		n.accept(m.From, n.commit)
		return
	}
	if !n.log.has(m.Index, m.LogTerm) {
		n.send(&eraftpb.Message{
			MsgType: eraftpb.MessageType_MsgAppendResponse, To: m.From, Reject: true, Index: m.Index, RejectHint: n.log.lastIndex(),
		})
		return
	}
	for _, e := range m.Entries {
		if !n.log.has(e.Index, e.Term) {
			n.log.truncate(e.Index - 1)
			n.log.append(e)
		}
	}
	last := m.Index + uint64(len(m.Entries))
	n.commitTo(min(m.Commit, last))
	n.accept(m.From, last)
}

// accept tells the leader that this log matches its own up to index.
func (n *Node) accept(leader, index uint64) {
	n.sendAfterSync(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgAppendResponse, To: leader, Index: index})
}

// Propose appends an entry with data and context, which may be empty, and returns its place.
// It returns raft.ErrNotLeader unless the node leads.
//
//lab:given
func (n *Node) Propose(data, context []byte) (index, term uint64, err error) {
	return n.propose(&eraftpb.Entry{Data: data, Context: context})
}

// propose makes e, which has no Index and Term yet, the next entry of the leader's log, and returns
// these two. The entry leaves for the other members (replicate) without waiting for a tick. It
// returns raft.ErrNotLeader unless the node leads.
//
//lab:gap 2b.2
func (n *Node) propose(e *eraftpb.Entry) (index, term uint64, err error) {
	if n.role != raft.Leader {
		return 0, 0, raft.ErrNotLeader
	}
	if n.transfer.to != 0 {
		return 0, 0, &raft.Transferring{Peer: n.id, To: n.transfer.to}
	}
	e.Index, e.Term = n.log.lastIndex()+1, n.term
	n.log.append(e)
	for _, id := range n.peers() {
		n.replicate(id)
	}
	return e.Index, e.Term, nil
}

// replicate sends a member the entries from its next on or, if the log no longer has them, a
// snapshot. While a snapshot is on its way it sends nothing.
//
//lab:given
func (n *Node) replicate(to uint64) {
	switch p := n.progress[to]; {
	case p.snapshot != 0:
	case p.next <= n.log.base:
		n.sendSnapshot(to, p)
	default:
		n.sendAppend(to, p)
	}
}

// sendAppend sends one MsgAppend. Its Entries begin at p.next and are limited by
// cfg.MaxMessageBytes; there may be none. Index and LogTerm name the entry before them, and Commit
// is the leader's commit index. If nothing is lost, successive calls send each entry once.
//
//lab:gap 2b.2
func (n *Node) sendAppend(to uint64, p *progress) {
	entries := n.log.slice(p.next, n.log.lastIndex()+1, n.cfg.MaxMessageBytes)
	n.send(&eraftpb.Message{
		MsgType: eraftpb.MessageType_MsgAppend, To: to,
		Index: p.next - 1, LogTerm: n.log.term(p.next - 1), Entries: entries, Commit: n.commit,
	})
	p.next += uint64(len(entries))
}

// onHeartbeatResponse handles a MsgHeartbeatResponse on a leader. A member that responds to
// heartbeats must get the whole log in the end, even without new proposals. Nothing else starts
// replication (replicate) after an election, or resumes it after a lost message.
//
//lab:gap 2b.2
func (n *Node) onHeartbeatResponse(m *eraftpb.Message, p *progress) {
	if p.match < n.log.lastIndex() {
		n.replicate(m.From)
	}
}

// onAppendResponse handles a MsgAppendResponse on a leader; rejections are left to onRejection.
//
// An acceptance proves that the member matches up to m.Index. It may be late or repeated, and never
// lowers p.match or p.next; p.next is always above p.match. Neither a commit that it allows nor the
// entries that are still unsent wait for a tick.
//
//lab:gap 2b.2
func (n *Node) onAppendResponse(m *eraftpb.Message, p *progress) {
	if m.Reject {
		n.onRejection(m, p)
		return
	}
	if m.Index <= p.match {
		return
	}
	p.match, p.next = m.Index, max(p.next, m.Index+1)
	n.advanceCommit()
	if p.next <= n.log.lastIndex() {
		n.replicate(m.From)
	}
}

// advanceCommit raises commit to the last index that a quorum (hasQuorum) matches, if the
// entry there is of the present term (section 5.4.2 of the paper). The leader's own match is
// in progress too; Persisted keeps it.
//
//lab:gap 2b.2
func (n *Node) advanceCommit() {
	for index := n.log.lastIndex(); index > n.commit && n.log.term(index) == n.term; index-- {
		if n.hasQuorum(func(id uint64) bool { return n.progress[id].match >= index }) {
			n.commit = index
		}
	}
}

// onRejection handles a rejection from your onAppend or checkTerm. The leader tries again, and
// successive attempts must reach an entry that both logs share.
//
// Rejections may be late or repeated. p.next stays above p.match and at most one past the end of
// the log, and a rejection of what the member has accepted since needs no new attempt.
//
//lab:gap 2b.3
func (n *Node) onRejection(m *eraftpb.Message, p *progress) {
	if m.Index <= p.match || m.Index >= p.next {
		return
	}
	p.next = max(p.match+1, min(m.Index, m.RejectHint+1))
	n.replicate(m.From)
}
