package raft

import "github.com/pingcap/kvproto/pkg/eraftpb"

// Every later leader has this node's committed entries, unless a majority was restored
// from older disks and elected a leader without them. A member that was not restored may
// then hold the only copy. It must neither discard the entries nor take part in the group
// (Forked).
//
// Only entries that both sides have committed prove a fork. A leader with different
// entries may just be deposed: this node may have learned of the commit from a vote
// request or from Learn, and still be in an older term. Such a leader gets no response.
// If it is not deposed, it will commit its entries, and its next append proves the fork.
//
// For compacted entries the node knows only that their terms are at most that of the last
// one. Terms never decrease along a log, and a fork begins with a new term
// (Config.UsedTerm).

// appendForks reports whether an append that begins before the commit index contradicts a
// committed entry. The error is Forked if the leader has committed its version too.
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
// after our commit index cannot end in an older term.
func (n *Node) snapshotForks(meta *eraftpb.SnapshotMetadata) error {
	at := min(meta.Index, n.log.committed)
	if term, known := n.log.differs(at, meta.Term); known && (at == meta.Index || term > meta.Term) {
		return &Forked{Peer: n.id, Index: at, Term: term, Other: meta.Term}
	}
	return nil
}

// differs reports whether the entry at index is known to have another term, and returns
// that term or, for a compacted entry, its upper bound.
func (l *log) differs(index, term uint64) (ours uint64, known bool) {
	if cut := l.firstIndex() - 1; index < cut {
		ours, err := l.term(cut)
		return ours, err == nil && term > ours
	}
	ours, err := l.term(index)
	return ours, err == nil && ours != term
}
