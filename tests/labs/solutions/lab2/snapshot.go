package lab2

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
)

// compact drops the entries up to index, which becomes the base; its term stays known. Ready calls
// it when the caller has applied these entries and dropped them from the disk.
//
//lab:gap 2d.1
func (l *Log) compact(index uint64) {
	term := l.term(index)
	l.entries = slices.Clone(l.entries[index-l.base:])
	l.base, l.baseTerm = index, term
}

// onSnapshot handles a MsgSnapshot, which stands for the committed log up to the Index and Term in
// m.Snapshot.Metadata. For role, leader and timer it counts as a heartbeat. Afterwards that index
// is committed, and the response is an acceptance up to commit, as for an append.
//
// A node's data never goes back, and it keeps entries that it may have accepted. So it installs the
// snapshot (Log.reset) only if it has neither committed that index nor has that entry. An installed
// snapshot also brings the members (conf), and Ready relies on its entries counting as delivered.
//
//lab:gap 2d.2
func (n *Node) onSnapshot(m *eraftpb.Message) {
	n.follow(m.From)
	switch meta := m.Snapshot.Metadata; {
	case meta.Index <= n.commit:
	case n.log.has(meta.Index, meta.Term):
		n.commit = meta.Index
	default:
		n.log.reset(m.Snapshot)
		n.conf = *meta.ConfState
		n.commit, n.delivered = meta.Index, meta.Index
	}
	n.accept(m.From, n.commit)
}

// sendSnapshot sends a MsgSnapshot with a snapshot from storage, at log.base or later. replicate
// and Status rely on p.snapshot to know that one is on its way.
//
// An error from storage means that the snapshot is not built yet. That is no failure and changes
// nothing: the next heartbeat response leads here again.
//
//lab:gap 2d.3
func (n *Node) sendSnapshot(to uint64, p *progress) {
	s, err := n.storage.Snapshot(n.log.base, to)
	if err != nil {
		return
	}
	p.snapshot = s.Metadata.Index
	n.send(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgSnapshot, To: to, Snapshot: s})
}

// ReportSnapshot ends the wait for the snapshot that was sent to a member; the next heartbeat
// response resumes replication. If the snapshot has arrived (ok), the next append follows it.
// That is not a match: the member may crash before it has written the snapshot.
//
// The report may come when the node no longer leads, or no longer waits.
//
//lab:gap 2d.3
func (n *Node) ReportSnapshot(to uint64, ok bool) {
	p := n.progress[to]
	if n.role != raft.Leader || p == nil {
		return
	}
	if ok {
		p.next = max(p.next, p.snapshot+1)
	}
	p.snapshot = 0
}
