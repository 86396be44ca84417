package lab2

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
)

// output collects the next Ready, and remembers what the earlier ones have reported.
//
//lab:given
type output struct {
	messages, afterSync []*eraftpb.Message

	number      uint64 // of the last Ready
	hard        eraftpb.HardState
	role        raft.RoleState
	durableTerm uint64 // the term on the disk
}

// send queues a message that may leave at once. It fills in From and Term.
//
//lab:given
func (n *Node) send(m *eraftpb.Message) {
	if n.role == raft.Leader && n.out.durableTerm < n.term {
		n.sendAfterSync(m) // a sole voter leads before its own vote is durable
		return
	}
	m.From, m.Term = n.id, n.term
	n.out.messages = append(n.out.messages, m)
}

// sendAfterSync queues a message that leaves when the node's term, vote and log are
// durable. It fills in From and Term.
//
//lab:given
func (n *Node) sendAfterSync(m *eraftpb.Message) {
	m.From, m.Term = n.id, n.term
	n.out.afterSync = append(n.out.afterSync, m)
}

// Ready returns the work that is new since the last call: what to write, send and apply.
//
//lab:given
func (n *Node) Ready() raft.Ready {
	if first, err := n.storage.FirstIndex(); err == nil && first-1 > n.log.base {
		n.log.compact(first - 1)
	}
	if n.role == raft.Leader {
		n.finishConfChange()
	}
	out := &n.out
	out.number++
	rd := raft.Ready{Number: out.number, Messages: out.messages, MessagesAfterSync: out.afterSync}
	out.messages, out.afterSync = nil, nil

	rd.Snapshot, rd.Entries = n.log.takeUnwritten()
	hard := n.hardState()
	promised := hard.Term != out.hard.Term || hard.Vote != out.hard.Vote
	if promised || hard.Commit != out.hard.Commit {
		out.hard, rd.HardState = hard, &hard
	}
	if promised || rd.Snapshot != nil || len(rd.Entries) > 0 {
		rd.MustSync = true
		n.log.writes = append(n.log.writes, write{number: rd.Number, term: n.term, last: n.log.lastIndex()})
	}

	if last := min(n.commit, n.log.durable); last > n.delivered {
		rd.Committed = n.log.slice(n.delivered+1, last+1, 0)
		n.delivered = last
	}
	if role := n.roleState(); role != out.role {
		out.role, rd.Role = role, &role
	}
	return rd
}

// Persisted records that the writes of all Readys up to number are durable. A leader
// counts its own copy of an entry only from then on.
//
//lab:given
func (n *Node) Persisted(number uint64) {
	for len(n.log.writes) > 0 && n.log.writes[0].number <= number {
		w := n.log.writes[0]
		n.log.durable, n.out.durableTerm, n.log.writes = w.last, w.term, n.log.writes[1:]
	}
	if n.role != raft.Leader {
		return
	}
	n.progress[n.id].match = n.log.durable
	if n.hasQuorum(func(id uint64) bool { return n.progress[id].match > n.commit }) {
		n.advanceCommit()
	}
}

// AppliedTo records that the caller has applied everything up to index.
//
//lab:given
func (n *Node) AppliedTo(index uint64) { n.applied = max(n.applied, index) }

// hardState returns the state that survives a restart, besides the log.
//
//lab:given
func (n *Node) hardState() eraftpb.HardState {
	return eraftpb.HardState{Term: n.term, Vote: n.vote, Commit: n.commit}
}

// roleState returns the state whose changes Ready.Role reports.
//
//lab:given
func (n *Node) roleState() raft.RoleState {
	return raft.RoleState{Role: n.role, Term: n.term, Leader: n.leader, Transferee: n.transfer.to}
}
