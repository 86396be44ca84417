package raft

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft/tracker"
)

// Status is a node's state at one moment.
type Status struct {
	ID     uint64
	Term   uint64
	Vote   uint64 // the candidate that got this node's vote in Term, or 0
	Role   Role
	Leader uint64 // the leader of Term, or 0 if it is unknown

	Committed  uint64 // the last index known to be committed
	Applied    uint64 // the last index that the caller has reported as applied
	Durable    uint64 // the last index known to be on this disk
	FirstIndex uint64
	LastIndex  uint64

	// Lost is the members that a forced node does not wait for (ForceLead); nil on any other.
	Lost []uint64

	// Progress is every member by id; on a leader only.
	Progress []MemberStatus
}

// MemberStatus is a member as the leader sees it.
type MemberStatus struct {
	ID       uint64
	Learner  bool
	State    tracker.State
	Match    uint64 // the member's log is known to equal the leader's up to this index
	Next     uint64 // the first index of the next append
	Paused   bool
	Inflight int
	Silent   uint64 // ticks since it was heard

	// PendingSnapshot is the index of the snapshot it waits for, 0 if none.
	PendingSnapshot uint64
}

// Status returns a copy of the node's state.
func (n *Node) Status() Status {
	s := Status{
		ID: n.id, Term: n.term, Vote: n.vote, Role: n.role, Leader: n.leader,
		Committed: n.log.committed, Applied: n.log.applied, Durable: n.log.durable(),
		FirstIndex: n.log.firstIndex(), LastIndex: n.log.lastIndex(), Lost: slices.Clone(n.tracker.Lost()),
	}
	if n.role != Leader {
		return s
	}
	for _, p := range n.tracker.Members() {
		m := MemberStatus{
			ID: p.ID, Learner: p.Learner, State: p.State, Match: p.Match, Next: p.Next,
			Paused: p.Paused(), Inflight: p.Inflights.Count(), Silent: n.clock - p.ActiveTick,
			PendingSnapshot: p.PendingSnapshot,
		}
		if p.ID == n.id {
			m.State, m.Paused, m.Silent = tracker.Replicate, false, 0
		}
		s.Progress = append(s.Progress, m)
	}
	return s
}

// HardState returns the hard state as of the last Ready.
func (n *Node) HardState() eraftpb.HardState {
	told := n.told.hard
	return eraftpb.HardState{Term: told.term, Vote: told.vote, Commit: told.commit}
}

// Leader returns the leader of the current term, or 0 if it is unknown.
func (n *Node) Leader() uint64 { return n.leader }

// Role returns the node's role.
func (n *Node) Role() Role { return n.role }

// Term returns the term this node is in.
func (n *Node) Term() uint64 { return n.term }

// Committed returns the last index known to be committed.
func (n *Node) Committed() uint64 { return n.log.committed }

// UncommittedBytes returns the size of the data proposed by this leader and not delivered
// yet.
func (n *Node) UncommittedBytes() uint64 { return n.leading.uncommittedBytes }

// Compactable returns the index up to which the log can be compacted without a live
// member needing a snapshot. It ignores members that were silent for an election
// time-out, and counts a pending snapshot as received. It returns 0 unless this node
// leads.
func (n *Node) Compactable() uint64 {
	if n.role != Leader {
		return 0
	}
	lowest := min(n.log.applied, n.log.durable())
	for _, p := range n.tracker.Members() {
		if p.ID == n.id || n.clock-p.ActiveTick < uint64(n.cfg.ElectionTicks) {
			lowest = min(lowest, max(p.Match, p.PendingSnapshot))
		}
	}
	return lowest
}

// MinMatch returns the last index that every member is known to have, or 0 unless this
// node leads.
func (n *Node) MinMatch() uint64 {
	if n.role != Leader {
		return 0
	}
	lowest := n.log.durable()
	for _, p := range n.tracker.Members() {
		lowest = min(lowest, p.Match)
	}
	return lowest
}
