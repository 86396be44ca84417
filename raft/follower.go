package raft

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft/confchange"
)

// stepFollower handles a message that only a leader sends, and follows the sender. The exception
// is a snapshot with Reject set, which a member that does not lead has made of its applied state.
func (n *Node) stepFollower(m *eraftpb.Message) error {
	switch {
	case m.MsgType == eraftpb.MessageType_MsgSnapshot && m.Reject:
		if n.role != Follower || n.leader != 0 {
			return nil // it is meant for a node that has neither a log nor a leader
		}
		return n.onSnapshot(m)
	case n.role == Leader, n.leader != 0 && n.leader != m.From:
		return n.refuse(m, "a second leader of term %d beside %d", n.term, n.leader)
	case n.role != Follower:
		n.becomeFollower(n.term, m.From)
	}
	n.leader = m.From
	n.electionElapsed = 0
	if n.electionTicks < n.cfg.ElectionTicks {
		n.rest() // it was to stand soon, for want of a leader
	}
	n.promise = n.cfg.ElectionTicks
	if n.asleep && !n.isLate(m) {
		n.asleep = false
	}
	switch m.MsgType {
	case eraftpb.MessageType_MsgAppend:
		return n.onAppend(m)
	case eraftpb.MessageType_MsgSnapshot:
		return n.onSnapshot(m)
	default:
		return n.onHeartbeat(m)
	}
}

func (n *Node) onAppend(m *eraftpb.Message) error {
	last, entries := m.Index+uint64(len(m.Entries)), m.Entries
	switch {
	case m.Index < n.log.committed:
		// Late, or a leader that does not know how far we are.
		if differs, err := n.appendForks(m); differs {
			return err
		}
		entries = entries[min(n.log.committed, last)-m.Index:]
	case !n.log.matches(m.Index, m.LogTerm):
		n.reject(m)
		return nil
	}
	if fresh := n.log.conflict(entries); len(fresh) > 0 {
		n.log.append(fresh)
	}
	n.log.commitTo(min(m.Commit, last))
	n.accept(m.From, last)
	return nil
}

// accept vouches for the log up to index, so it waits for the sync.
func (n *Node) accept(to, index uint64) {
	n.sendAfterSync(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgAppendResponse, To: to, Index: index})
}

// reject sends the leader the last index at which the logs may match, skipping entries
// with a later term than m.LogTerm. It promises nothing, so it needs no sync.
func (n *Node) reject(m *eraftpb.Message) {
	hint, hintTerm := n.log.agreement(min(m.Index, n.log.lastIndex()), m.LogTerm)
	n.send(&eraftpb.Message{
		MsgType: eraftpb.MessageType_MsgAppendResponse, To: m.From, Reject: true,
		Index: m.Index, RejectHint: hint, LogTerm: hintTerm,
	})
}

// onHeartbeat echoes the round. The answer promises nothing durable: it says that this
// node was in the term when it was sent, which is what a read needs, and that it starts
// its election clock again, which is what a lease needs.
func (n *Node) onHeartbeat(m *eraftpb.Message) error {
	if n.asleep {
		return nil // late: a newer round was answered
	}
	// A leader commits by heartbeat only entries that this node has acknowledged.
	if m.Commit > n.log.lastIndex() {
		return &LogLost{Peer: n.id, Acknowledged: m.Commit, Last: n.log.lastIndex()}
	}
	n.log.commitTo(m.Commit)
	n.settled = max(n.settled, m.RejectHint)
	answer := &eraftpb.Message{MsgType: eraftpb.MessageType_MsgHeartbeatResponse, To: m.From, Context: m.Context}
	if n.fallAsleep(m) {
		answer.Index = m.Index
	}
	n.send(answer)
	return nil
}

func (n *Node) onSnapshot(m *eraftpb.Message) error {
	meta := m.Snapshot.Metadata
	if err := n.snapshotForks(meta); err != nil {
		return err
	}
	if meta.Index <= n.log.committed {
		n.accept(m.From, meta.Index)
		return nil
	}
	if n.log.matches(meta.Index, meta.Term) {
		// We have the entry, so we have all before it: no need to install.
		n.log.commitTo(meta.Index)
		n.accept(m.From, meta.Index)
		return nil
	}
	config, err := confchange.Restore(meta.ConfState)
	if err != nil {
		return n.refuse(m, "%v", err)
	}
	n.log.restore(m.Snapshot)
	n.tracker.Switch(config, n.log.lastIndex()+1, n.clock)
	n.accept(m.From, meta.Index)
	return nil
}
