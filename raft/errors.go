package raft

import (
	"fmt"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"
)

// Errors of a Node's methods.
var (
	// ErrNotLeader: only a leader can do this.
	ErrNotLeader = errors.New("raft: not leader")

	// ErrProposalDropped: the proposal was not taken and will have no effect; too much is
	// uncommitted, or leadership is being transferred.
	ErrProposalDropped = errors.New("raft: proposal dropped")

	// ErrNoLeader: this node knows no leader that could be asked.
	ErrNoLeader = errors.New("raft: no leader known")

	// ErrConfChangePending: an earlier membership change is not applied yet, or this leader
	// does not know yet whether there is one. Propose again later.
	ErrConfChangePending = errors.New("raft: a configuration change is pending")

	// ErrLeaderLeaves: the change would end the leader's vote. Transfer first.
	ErrLeaderLeaves = errors.New("raft: the leader cannot leave, transfer leadership first")

	// ErrForced: this leader leads without a quorum, only to remove the members that
	// are lost.
	ErrForced = errors.New("raft: the group has lost its quorum, and only its lost members can be removed")

	// ErrQuorumAtRisk: too many voters of the new configuration are silent or lagging for it
	// to have a quorum.
	ErrQuorumAtRisk = errors.New("raft: no quorum of the new configuration is alive")
)

// Transferring rejects a proposal while leadership is being transferred. It is an
// ErrProposalDropped.
type Transferring struct {
	Peer uint64
	To   uint64 // the likely next leader
}

func (e *Transferring) Error() string {
	return fmt.Sprintf("peer %d: leadership is being transferred to %d", e.Peer, e.To)
}

func (e *Transferring) Unwrap() error { return ErrProposalDropped }

// BadTransfer rejects a transfer to a non-voter or to the leader itself.
type BadTransfer struct {
	Peer uint64
	To   uint64
}

func (e *BadTransfer) Error() string {
	return fmt.Sprintf("peer %d: %d cannot take over leadership: it is not a voter, or leads already", e.Peer, e.To)
}

// BadConfChange rejects a change that yields an invalid configuration.
type BadConfChange struct {
	Peer uint64
	Why  string
}

func (e *BadConfChange) Error() string { return fmt.Sprintf("peer %d: %s", e.Peer, e.Why) }

// NotInSync rejects the promotion of a member that is not an up-to-date learner.
type NotInSync struct {
	Peer  uint64 // the member
	Match uint64 // up to where its log is known to be ours
	Need  uint64
}

func (e *NotInSync) Error() string {
	return fmt.Sprintf("peer %d: not ready to vote, has %d of %d", e.Peer, e.Match, e.Need)
}

// BadMessage reports that a message was rejected because no correct peer of this group
// sends it to this one. Nothing but, at most, the term has changed.
type BadMessage struct {
	Peer uint64 // this one
	From uint64
	Type eraftpb.MessageType
	Why  string
}

func (e *BadMessage) Error() string {
	return fmt.Sprintf("peer %d: %v from %d refused: %s", e.Peer, e.Type, e.From, e.Why)
}

// BadEntries rejects entries that were said to be committed and cannot be: they
// contradict this log, or each other.
type BadEntries struct {
	Peer uint64 // this one
	Why  string
}

func (e *BadEntries) Error() string { return fmt.Sprintf("peer %d: %s", e.Peer, e.Why) }

// LogLost reports that the leader has seen this peer acknowledge an index that its log
// does not have: its disk has lost synced writes. The peer must not go on voting with
// this log; it has to be replaced.
type LogLost struct {
	Peer         uint64
	Acknowledged uint64
	Last         uint64
}

func (e *LogLost) Error() string {
	return fmt.Sprintf("peer %d: acknowledged entries up to %d and has them only up to %d",
		e.Peer, e.Acknowledged, e.Last)
}

// Forked reports that the group and this peer have committed different entries at one
// index: a majority has lost acknowledged entries and continued without them. This peer
// may hold the only copy.
type Forked struct {
	Peer  uint64
	Index uint64
	Term  uint64 // of the entry that this peer has committed there, or the latest it can be of
	Other uint64 // of the group's
}

func (e *Forked) Error() string {
	return fmt.Sprintf("peer %d: has committed entry %d of term %d, and the others have committed another one of term %d",
		e.Peer, e.Index, e.Term, e.Other)
}
