package lab2

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
)

// onAppend follows the sender and restarts the election timer, like onHeartbeat. m.Entries
// follow the entry at m.Index with term m.LogTerm. It sends one MsgAppendResponse:
//
//   - If m.Index is below commit, the message is late or the leader knows too little. Change
//     nothing, and accept with Index = commit: committed entries match every later leader's.
//   - If the log does not have that entry, set Reject. Tell your leader what it needs to try
//     again, such as m.Index in Index and the end of the log in RejectHint.
//   - Otherwise add the entries that are new. Truncate the log only at an entry whose term
//     differs. Raise commit to m.Commit, but not beyond the last index that this message
//     covers, and accept with that index in Index.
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

// propose gives e the next index and the present term, appends it, calls replicate for each
// of peers, and returns the index and the term. It returns raft.ErrNotLeader unless the node
// leads.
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

// sendAppend sends one MsgAppend with the entries from p.next on (Log.slice, with
// cfg.MaxMessageBytes; there may be none), the place of the entry before them in Index and
// LogTerm, and the commit index. It moves p.next past them, so that each entry is sent once
// if nothing is lost.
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

// onHeartbeatResponse calls replicate if the member is not known to have the whole log. This
// starts replication after an election, and again after a lost message.
//
//lab:gap 2b.2
func (n *Node) onHeartbeatResponse(m *eraftpb.Message, p *progress) {
	if p.match < n.log.lastIndex() {
		n.replicate(m.From)
	}
}

// onAppendResponse passes a rejection to onRejection. An acceptance raises p.match to m.Index
// and p.next beyond it; a late one lowers neither. It then calls advanceCommit, and replicate
// if entries are left to send.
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

// onRejection moves p.next back, by what your onAppend has put into the rejection, and calls
// replicate. Rejections come late and twice too: p.next stays above p.match, and a rejection
// at or below p.match needs no answer. The paper's p.next-- is not enough if sendAppend has
// moved p.next past the entries that it sent.
//
//lab:gap 2b.3
func (n *Node) onRejection(m *eraftpb.Message, p *progress) {
	if m.Index <= p.match || m.Index >= p.next {
		return
	}
	p.next = max(p.match+1, min(m.Index, m.RejectHint+1))
	n.replicate(m.From)
}
