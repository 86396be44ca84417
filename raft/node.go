package raft

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft/tracker"
)

// New creates a node from its storage. The first Ready delivers the entries that are
// committed but not applied.
func New(cfg Config, s Storage) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, errors.WithMessagef(err, "raft: peer %d", cfg.ID)
	}
	n, err := newNode(cfg, s)
	return n, errors.WithMessagef(err, "raft: peer %d", cfg.ID)
}

// Tick passes one unit of time.
func (n *Node) Tick() {
	if n.Quiesced() {
		return
	}
	n.clock++
	n.retryAsking()
	switch {
	case n.asleep:
	case n.role == Leader:
		n.tickLeader()
	default:
		n.tickElection()
	}
}

// Campaign starts an election at once, without a pre-vote; it is meant for a new group.
// It does nothing if the node leads, is not a voter, has recently heard a leader, or has
// just restarted.
func (n *Node) Campaign() {
	if n.refusesVotes() || !n.mayCampaign() {
		return
	}
	n.stand(0)
}

// ForceLead starts an election in a group that has lost its quorum permanently. It needs
// the vote of every voter that is not lost. The resulting leader (RoleState.Forced)
// accepts only changes that demote or remove lost members, and becomes an ordinary leader
// when none of them votes. Entries that only lost members had are gone. The caller must
// ensure that these members never return.
//
// The error is ErrHasQuorum, ErrLeaderAlive or CannotLead.
//
// A learner can lead if all voters are lost. Its first change must then give it a vote.
func (n *Node) ForceLead(lost []uint64) error { return n.forceLead(lost) }

// Propose appends an entry and returns its place. The node keeps data and
// context. Nothing is sent before Ready, so all proposals of a round share a
// broadcast. ErrNotLeader and ErrProposalDropped (also as Transferring) mean no
// effect at all; a place means that the entry at that index is this one if it has
// that term.
func (n *Node) Propose(data, context []byte) (index, term uint64, err error) {
	return n.propose(&eraftpb.Entry{Data: data, Context: context})
}

// ProposeConfChange proposes a membership change. Besides the errors of Propose it
// returns ErrConfChangePending, ErrLeaderLeaves, ErrQuorumAtRisk, NotInSync or
// BadConfChange, all without effect.
//
// The transition says how: Auto makes one change of one member in a single step
// and more of them jointly, Implicit makes any jointly and leaves the joint
// configuration by itself, Explicit stays in it until an empty Auto change.
func (n *Node) ProposeConfChange(cc *eraftpb.ConfChangeV2) (index, term uint64, err error) {
	return n.proposeConfChange(cc)
}

// ApplyConfChange puts a committed change in force and returns the configuration that is
// in force now. It comes before AppliedTo of the entry; a change that the caller rejects
// when it applies it is left out.
//
// While a snapshot is replacing everything, its configuration is in force. A caller that
// keeps applying until it is installed takes the configuration that belongs with the data
// from confchange.After.
func (n *Node) ApplyConfChange(cc *eraftpb.ConfChangeV2) (eraftpb.ConfState, error) {
	return n.applyConfChange(cc)
}

// ReadIndex asks for the index that makes a read linearizable. The answer comes in
// Ready.Reads, with ctx, once a quorum has confirmed that this node still leads; never,
// if it loses leadership first, which Ready.Role reports.
func (n *Node) ReadIndex(ctx []byte) error { return n.readIndex(ctx) }

// FollowerRead is ReadIndex on any member: a follower asks its leader. It returns
// ErrNoLeader if no leader is known. The read is dropped if role, term or leader change
// first, which Ready.Role reports.
func (n *Node) FollowerRead(ctx []byte) error { return n.followerRead(ctx) }

// Learn appends committed entries that come from outside the group. They follow the entry
// with the given index and term. It returns BadEntries, without effect, if the log lacks
// that entry.
func (n *Node) Learn(index, term uint64, entries []*eraftpb.Entry) error {
	return n.learn(index, term, entries)
}

// Announce sends the commit index at once, instead of with the next append or heartbeat.
// Nothing happens if this node does not lead.
func (n *Node) Announce() { n.announce() }

// OfferRound lets the new entries of the next Ready take the place of a heartbeat, also for the lease.
// The followers may then wait for HeartbeatTicks and one more until they hear of the commit.
func (n *Node) OfferRound() { n.leading.roundOffered = true }

// TransferLeader starts a transfer of leadership to another voter. No lease counts and no
// proposal is taken (Transferring) until that member leads, or an election time-out has
// passed; RoleState.Transferee tells which.
func (n *Node) TransferLeader(to uint64) error { return n.transferLeader(to) }

// LeaderGone reports that a leader's process has exited, so that its lease is void. A
// follower of that leader then votes and campaigns without waiting for a time-out.
func (n *Node) LeaderGone(leader uint64) { n.leaderGone(leader) }

// Quiesce puts an idle group to sleep and reports whether this leader sleeps already. It
// takes a round: the caller asks again, or asks Quiesced, after the answers. Members in
// down are known to be down and need not agree; the caller calls Wake when one is up
// again.
func (n *Node) Quiesce(down ...uint64) bool { return n.quiesce(down) }

// Quiesced reports whether this node sleeps: ticks do nothing and may be left out.
func (n *Node) Quiesced() bool { return n.asleep && !n.asking.waits() }

// Wake ends the sleep. Call it on a follower when the leader's store seems lost, and on a
// leader when the state of a member's store changes.
func (n *Node) Wake() { n.wake() }

// QuiescentLease returns the stamp from which the lease of a sleeping leader counts, 0 if
// it does not sleep. heard is, for each voter, the leader's clock when its store sent the
// newest heartbeat which that voter's store has answered; for itself, now.
//
// Each response of a store must identify its period of trust. The period ends when the
// store restarts, or considers the leader's store lost and wakes its followers. The
// caller counts only stamps of the period in which the group fell asleep, and wakes the
// group when that period ends.
func (n *Node) QuiescentLease(heard func(peer uint64) uint64) uint64 { return n.quiescentLease(heard) }

// GrantsLeases reports whether Ready.ConfirmedRound can carry a lease. It always can:
// a member that answers a round rejects vote requests for ElectionTicks, even across a
// restart, unless the leader has given up its lease.
func (n *Node) GrantsLeases() bool { return true }

// SetPriority changes Config.Priority.
func (n *Node) SetPriority(priority int64) { n.cfg.Priority = priority }

// HasReady reports whether Ready would return any work.
func (n *Node) HasReady() bool { return n.hasReady() }

// Awaits reports which news could give a leader work: Persisted, or an append that a follower has
// accepted. A caller may deliver the others later. A node that does not lead awaits neither, unless
// it campaigns; but its committed entries appear in a Ready only after Persisted.
func (n *Node) Awaits() (disk, followers bool) { return n.awaits() }

// Ready returns the work that is new since the last call.
func (n *Node) Ready() Ready { return n.ready() }

// Persisted records that all Readys up to number are durable.
func (n *Node) Persisted(number uint64) {
	if number > n.number {
		panic(errors.Errorf("peer %d: ready %d persisted, the newest is %d", n.id, number, n.number))
	}
	n.log.persisted(number)
	n.onVotePersisted(number)
	n.onPersisted()
}

// AppliedTo records that everything up to index is applied.
func (n *Node) AppliedTo(index uint64) {
	if index > n.log.handed {
		panic(errors.Errorf("peer %d: applied %d, given out %d, committed %d",
			n.id, index, n.log.handed, n.log.committed))
	}
	if index > n.log.applied {
		n.log.appliedTo(index)
		n.maybeLeaveJoint()
	}
}

// ReportUnreachable records that messages to a peer were lost.
func (n *Node) ReportUnreachable(peer uint64) {
	// The appends in flight are probably lost: probe before sending more.
	if p := n.progress(peer); p != nil && p.State == tracker.Replicate && p.Match < n.log.lastIndex() {
		p.BecomeProbe()
		p.Waiting, p.QuietSince = true, n.clock
	}
}

// ReportSnapshot records whether the snapshot sent to a peer has arrived.
func (n *Node) ReportSnapshot(peer uint64, ok bool) {
	p := n.progress(peer)
	if p == nil || p.State != tracker.Snapshot {
		return
	}
	if ok {
		p.BecomeProbe()
	} else {
		p.SnapshotFailed()
	}
	// Replication resumes on the peer's response, or on a heartbeat response after a pause.
	p.Waiting, p.QuietSince = true, n.clock
}

// progress returns another member's progress, or nil if this node does not lead.
func (n *Node) progress(peer uint64) *tracker.Progress {
	if n.role != Leader || peer == n.id {
		return nil
	}
	return n.tracker.Get(peer)
}
