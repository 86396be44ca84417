package raft

import "github.com/pingcap/kvproto/pkg/eraftpb"

// Ready is the work that a node asks of its caller. The caller owns it; entries and
// messages in it are shared with the log and must not be changed.
//
// The caller writes HardState, Snapshot and Entries in the order of Numbers and calls
// Persisted when they are durable. It sends Messages whenever it likes, and
// MessagesAfterSync once this Ready and all before it are durable. It applies Snapshot
// and Committed in order and calls AppliedTo.
type Ready struct {
	// Number counts Readys, from 1.
	Number uint64

	// HardState is nil when it has not changed. Without MustSync only its commit index has:
	// it may wait for the next write, which must then have it, for no later Ready repeats it.
	HardState *eraftpb.HardState

	// Entries follow the log without a gap, or replace its tail from
	// Entries[0].Index on.
	Entries []*eraftpb.Entry

	// Snapshot replaces log and data; Entries follow it.
	Snapshot *eraftpb.Snapshot

	// MustSync: term, vote, entries or a snapshot are to be made durable, and the
	// caller owes a Persisted. Without it the Ready has nothing that must be written.
	MustSync bool

	Messages          []*eraftpb.Message
	MessagesAfterSync []*eraftpb.Message

	// Committed is to be applied, in order. Every entry is delivered once.
	Committed []*eraftpb.Entry

	// Reads may be served once their index is applied.
	Reads []ReadState

	// Role is non-nil when anything in it has changed, perhaps back to what it was. Then a
	// lease is over; and unless RoleState.KeepsReads, all reads that were not delivered are
	// dropped, and in no later Ready will they come.
	Role *RoleState

	// SentRound is the round that heartbeats or appends in Messages carry, or 0. A lease counts from
	// the moment this Ready was taken once ConfirmedRound, the newest round of this
	// leadership that a quorum has answered, reaches it. While leadership is transferred no
	// round counts, and after a transfer that failed only those that were sent later.
	SentRound, ConfirmedRound uint64

	// Err reports, once, that the log could not be read. The node no longer campaigns or
	// delivers entries, and the caller must stop it.
	Err error
}

// RoleState is a node's role, term and leader (0 if unknown).
type RoleState struct {
	Role   Role
	Term   uint64
	Leader uint64

	// Transferee is the target of this leader's transfer, or 0.
	Transferee uint64

	// Forced is true while this node leads, or campaigns, without a quorum (ForceLead).
	Forced bool
}

// KeepsReads reports whether reads outlive the change from an earlier state to this one:
// they do if it is about nothing but the transferee.
func (r RoleState) KeepsReads(before RoleState) bool {
	transfer := r.Transferee != before.Transferee
	before.Transferee = r.Transferee
	return transfer && r == before
}

// tellRole makes the next Ready report the role, even if it is unchanged.
func (n *Node) tellRole() { n.told.role = RoleState{} }

// ready collects all pending work.
func (n *Node) ready() Ready {
	n.number++
	rd := Ready{Number: n.number}
	if n.role == Leader {
		if n.leading.rounds.wanted {
			rd.SentRound = n.sendRound()
		} else {
			rd.SentRound = n.beginAppendRound()
		}
		n.leading.roundOffered = false
		for _, p := range n.tracker.Members() {
			n.replicate(p)
		}
		rd.ConfirmedRound = n.leaseRound()
	} else if n.asking.wanted {
		n.ask()
	}
	rd.Reads, n.readStates = n.readStates, nil
	n.told.confirmed = rd.ConfirmedRound
	rd.Committed = n.log.nextCommitted(n.applyCeiling(), limit(n.cfg.MaxCommittedBytes))
	n.releaseUncommitted(rd.Committed)
	n.readyToWrite(&rd)
	n.readyToSend(&rd)
	if n.roleState() != n.told.role {
		role := n.roleState()
		n.told.role, rd.Role = role, &role
	}
	if n.log.failed != nil && !n.toldFailure {
		n.toldFailure = true
		rd.Err = n.log.failed
	}
	return rd
}

func (n *Node) readyToWrite(rd *Ready) {
	if n.log.hasUnsent() {
		rd.MustSync = true
		rd.Snapshot, rd.Entries = n.log.unsent()
	}
	hard, told := n.hardState(), n.told.hard
	if hard.term != told.term || hard.vote != told.vote {
		rd.MustSync = true
		if n.role == Candidate {
			n.voteReady = rd.Number
		}
	}
	if hard != told {
		n.told.hard = hard
		rd.HardState = &eraftpb.HardState{Term: hard.term, Vote: hard.vote, Commit: hard.commit}
	}
	if rd.MustSync {
		n.log.handOut(rd.Number)
	}
}

func (n *Node) readyToSend(rd *Ready) {
	rd.Messages, n.messages = n.messages, nil
	rd.MessagesAfterSync, n.messagesAfterSync = n.messagesAfterSync, nil
	if len(n.log.writes) == 0 && len(rd.MessagesAfterSync) > 0 {
		// The state that they vouch for is durable already.
		rd.Messages = append(rd.Messages, rd.MessagesAfterSync...)
		rd.MessagesAfterSync = nil
	}
}

// applyCeiling returns the last index that may be delivered for applying if it is
// committed. The log on this disk comes first, so that after a crash the applied state is
// never ahead of it, unless the caller asked otherwise for a leader. A leader's commit
// index moved past its own disk only if a quorum of others has the entries, so even then
// a single voter waits for its disk.
func (n *Node) applyCeiling() uint64 {
	if n.cfg.ApplyUnpersisted && n.role == Leader {
		return n.log.lastIndex()
	}
	return n.log.durable()
}

// hasReady reports whether ready would have anything in it. A commit index that moved
// without anything to apply is not worth a Ready.
func (n *Node) hasReady() bool {
	switch {
	case len(n.messages) > 0, len(n.messagesAfterSync) > 0, n.log.hasUnsent():
		return true
	case n.term != n.told.hard.term, n.vote != n.told.hard.vote, n.roleState() != n.told.role:
		return true
	case n.log.failed != nil && !n.toldFailure:
		return true
	case n.log.hasCommitted(n.applyCeiling(), limit(n.cfg.MaxCommittedBytes)), len(n.readStates) > 0:
		return true
	case n.role != Leader:
		return n.asking.wanted
	case n.leading.rounds.wanted, n.leaseRound() != n.told.confirmed:
		return true
	}
	for _, p := range n.tracker.Members() {
		if n.owesAppend(p) {
			return true
		}
	}
	return false
}
