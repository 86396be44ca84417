package raft

import "github.com/pingcap/kvproto/pkg/eraftpb"

// What is committed here is in the log of every later leader. It is not when a majority
// of the members has come back from older copies of their disks: they elect a leader
// without what they had acknowledged, and go on from there. A member that was spared has
// then committed entries which the group has forgotten, and perhaps nobody else has them.
// It must neither give them up nor take part (Forked).
//
// Only what both sides have committed proves that. A leader may have other entries where
// we have committed ours, and be merely deposed without knowing it yet: we may have heard
// of the commit from somebody who asked for a vote, or by Learn, and be in an older term
// than the one in which it was made. Such a leader gets no answer. If it is none of a term
// that is over it will commit what it has, say so, and be found out.
//
// Of what the log does not hold any more, because it was cut or came as a snapshot, only
// so much is known that no term there was later than that of its last entry. Terms never
// fall along a log, and the first entry of a fork is of a new one (Config.UsedTerm).

// appendForks holds an append that begins below our commit index against what we have
// committed. It says whether anything differs; the error is Forked if that is final.
func (n *Node) appendForks(m *eraftpb.Message) (differs bool, err error) {
	if term, known := n.log.differs(m.Index, m.LogTerm); known {
		return true, n.forked(m.Index, term, m.LogTerm, m.Commit)
	}
	for _, e := range m.Entries {
		if e.Index > n.log.committed {
			break
		}
		if term, known := n.log.differs(e.Index, e.Term); known {
			return true, n.forked(e.Index, term, e.Term, m.Commit)
		}
	}
	return false, nil
}

func (n *Node) forked(index, term, other, commit uint64) error {
	if commit < index {
		return nil
	}
	return &Forked{Peer: n.id, Index: index, Term: term, Other: other}
}

// snapshotForks is appendForks for a snapshot, all of which is committed. One that ends
// behind our commit index cannot end in an older term.
func (n *Node) snapshotForks(meta *eraftpb.SnapshotMetadata) error {
	at := min(meta.Index, n.log.committed)
	if term, known := n.log.differs(at, meta.Term); known && (at == meta.Index || term > meta.Term) {
		return &Forked{Peer: n.id, Index: at, Term: term, Other: meta.Term}
	}
	return nil
}

// differs says whether the log is known to have an entry of another term at index, and
// of which; of one that was cut, that it was of none after that.
func (l *log) differs(index, term uint64) (ours uint64, known bool) {
	if cut := l.firstIndex() - 1; index < cut {
		ours, err := l.term(cut)
		return ours, err == nil && term > ours
	}
	ours, err := l.term(index)
	return ours, err == nil && ours != term
}
