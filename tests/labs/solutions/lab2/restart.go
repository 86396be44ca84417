package lab2

import "github.com/pingcap/kvproto/pkg/eraftpb"

// restore completes a node that has run before, so that the restart takes back no vote and no
// commit. New has read the term and the log. It has left vote at 0, and commit, delivered and
// applied at log.base.
//
// hard is the last hard state that reached the disk. applied is the last index that the caller's
// data contains: Status reports it, nothing up to it is delivered again, and everything after it
// is. It is at least log.base and at most hard.Commit.
//
//lab:gap 2c.1
func (n *Node) restore(hard eraftpb.HardState, applied uint64) {
	n.vote = hard.Vote
	n.commit = hard.Commit
	n.delivered, n.applied = applied, applied
}

// cutWrites is called by truncate, which has dropped the entries after index, if writes are
// still on their way to the disk. These carry the old entries. When Persisted reports such a
// write, it must not make the new entries at the same indexes count as durable.
//
//lab:gap 2c.3
func (l *Log) cutWrites(index uint64) {
	for i := range l.writes {
		l.writes[i].last = min(l.writes[i].last, index)
	}
}
