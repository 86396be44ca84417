package raft

import (
	"fmt"

	"github.com/pingcap/kvproto/pkg/eraftpb"
)

// Committed entries may reach a node from outside its group: in a merge, the target's log
// carries the last entries of the source.
//
// They need no leader's confirmation. Every leader of a later term has them, so they
// replace no entry that could still commit. The node sends no acknowledgement. A leader
// that does not have them belongs to a term that is over. Where this node has committed
// others, it is Forked.

// learn implements Learn. It skips entries that are already committed, and moves the
// commit index to the last entry.
func (n *Node) learn(index, term uint64, entries []*eraftpb.Entry) error {
	if why := flawOfEntries(index, term, maxNumber, entries); why != "" {
		return &BadEntries{Peer: n.id, Why: why}
	}
	known := min(max(n.log.committed, index)-index, uint64(len(entries)))
	for _, e := range entries[:known] {
		if term, differs := n.log.differs(e.Index, e.Term); differs {
			return &Forked{Peer: n.id, Index: e.Index, Term: term, Other: e.Term}
		}
	}
	if known > 0 {
		index, term, entries = entries[known-1].Index, entries[known-1].Term, entries[known:]
	}
	if index < n.log.committed || len(entries) == 0 && index == n.log.committed {
		return nil
	}
	if !n.log.matches(index, term) {
		return &BadEntries{Peer: n.id, Why: fmt.Sprintf("entry %d of term %d is not in the log, which ends at %d", index, term, n.log.lastIndex())}
	}
	last := index
	if len(entries) > 0 {
		last, term = entries[len(entries)-1].Index, entries[len(entries)-1].Term
	}
	switch {
	case term > n.term:
		n.becomeFollower(term, 0)
	case n.role == PreCandidate || n.role == Candidate:
		n.becomeFollower(n.term, 0)
	}
	if fresh := n.log.conflict(entries); len(fresh) > 0 {
		if n.role == Leader {
			return &BadEntries{Peer: n.id, Why: fmt.Sprintf("entry %d of term %d is not the one of the leader of term %d", fresh[0].Index, fresh[0].Term, n.term)}
		}
		n.log.append(fresh)
	}
	n.wake()
	if n.log.commitTo(last) && n.role == Leader {
		n.answerReads()
	}
	return nil
}
