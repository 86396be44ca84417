package raft

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft/tracker"
)

// New makes a node from what storage has. What comes out of the first Ready is
// what was committed and not applied.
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

// Campaign stands for election at once, without asking first whether it could
// be won: for a group that has no leader yet. It does nothing where a campaign
// would break a promise (a leader lives, or the silence after a restart is not
// over) or makes no sense (not a voter, leader already).
func (n *Node) Campaign() {
	if n.refusesVotes() || !n.mayCampaign() {
		return
	}
	n.stand(0)
}

// ForceLead stands for election in a group that has lost its quorum for good: no vote
// of a lost member is waited for, but one of everybody else. The leader that comes of it
// (RoleState.Forced) takes nothing but changes that demote or remove lost members, and
// is an ordinary one when none of them votes any more. Whatever only they had is gone.
// The caller answers for it that they never come back.
//
// An error says why not: ErrHasQuorum, ErrLeaderAlive or CannotLead.
func (n *Node) ForceLead(lost []uint64) error { return n.forceLead(lost) }

// Propose appends an entry and returns its place. The node keeps data and
// context. Nothing is sent before Ready, so all proposals of a round share a
// broadcast. ErrNotLeader and ErrProposalDropped (also as Transferring) mean no
// effect at all; a place means that the entry at that index is this one if it has
// that term.
func (n *Node) Propose(data, context []byte) (index, term uint64, err error) {
	return n.propose(&eraftpb.Entry{Data: data, Context: context})
}

// ProposeConfChange proposes a change of membership. Besides the errors of
// Propose it answers ErrConfChangePending, ErrLeaderLeaves, ErrQuorumAtRisk,
// NotInSync or BadConfChange, all without effect.
//
// The transition says how: Auto makes one change of one member in a single step
// and more of them jointly, Implicit makes any jointly and leaves the joint
// configuration by itself, Explicit stays in it until an empty Auto change.
func (n *Node) ProposeConfChange(cc *eraftpb.ConfChangeV2) (index, term uint64, err error) {
	return n.proposeConfChange(cc)
}

// ApplyConfChange puts a committed change in force and returns the configuration
// that is in force now. It comes before AppliedTo of the entry; a change that the
// caller refuses when it applies it is left out.
//
// While a snapshot is replacing everything, its configuration is in force. Who goes
// on applying until it is installed takes the configuration that belongs with the
// data from confchange.After.
func (n *Node) ApplyConfChange(cc *eraftpb.ConfChangeV2) (eraftpb.ConfState, error) {
	return n.applyConfChange(cc)
}

// ReadIndex asks for the index that makes a read linearizable. The answer comes
// in Ready.Reads, with ctx, once a quorum has confirmed that this node still
// leads; never, if it loses leadership first, which Ready.Role tells.
func (n *Node) ReadIndex(ctx []byte) error { return n.readIndex(ctx) }

// FollowerRead is ReadIndex on any member: a follower asks its leader. It answers
// ErrNoLeader where there is nobody to ask. The answer never comes if role, term
// or leader change first, which Ready.Role tells.
func (n *Node) FollowerRead(ctx []byte) error { return n.followerRead(ctx) }

// Learn takes entries that are known to be committed by another way than through
// a leader; they follow the entry at index, which has the given term. It answers
// BadEntries, without effect, when the log does not reach that entry.
func (n *Node) Learn(index, term uint64, entries []*eraftpb.Entry) error {
	return n.learn(index, term, entries)
}

// Announce lets the members hear at once what is committed, instead of with the next
// append or heartbeat. Nothing happens if this node does not lead.
func (n *Node) Announce() { n.announce() }

// TransferLeader begins to hand leadership to another voter. No lease counts and
// no proposal is taken (Transferring) until that member leads, or an election
// time-out has passed; RoleState.Transferee tells which.
func (n *Node) TransferLeader(to uint64) error { return n.transferLeader(to) }

// LeaderGone says that a peer which led has ended, and that no lease of it is left:
// its process is known to be over. If this node follows it, it votes and campaigns
// without waiting for a time-out.
func (n *Node) LeaderGone(leader uint64) { n.leaderGone(leader) }

// Quiesce puts an idle group to sleep and says whether this leader sleeps already.
// It takes a round: the caller asks again, or asks Quiesced, after the answers.
// Members in down are known to be down and need not agree; the caller says Wake
// when one is up again.
func (n *Node) Quiesce(down ...uint64) bool { return n.quiesce(down) }

// Quiesced says that this node sleeps: ticks do nothing and may be left out.
func (n *Node) Quiesced() bool { return n.asleep && !n.asking.waits() }

// Wake ends the sleep. A follower's caller says it when it thinks that the store
// of the leader is lost, a leader's when anything about a member's store changes.
func (n *Node) Wake() { n.wake() }

// QuiescentLease is the stamp from which the lease of a sleeping leader counts, 0
// if it does not sleep. heard is, for each voter, the leader's clock when its store
// sent the newest heartbeat which that voter's store has answered; for itself, now.
//
// What the stores owe: a store that gives another one up, and wakes what follows
// it, must not answer its heartbeats as before; the answers tell in which unbroken
// time of trust they are given (a restart ends it too). The caller counts only
// stamps of the time in which the group fell asleep, and wakes it when that ends.
func (n *Node) QuiescentLease(heard func(peer uint64) uint64) uint64 { return n.quiescentLease(heard) }

// GrantsLeases reports whether Ready.ConfirmedRound can carry a lease. It always can:
// a member that answers a round rejects vote requests for ElectionTicks, even across a
// restart, unless the leader has given up its lease.
func (n *Node) GrantsLeases() bool { return true }

// SetPriority changes Config.Priority.
func (n *Node) SetPriority(priority int64) { n.cfg.Priority = priority }

// HasReady says whether Ready has anything to give.
func (n *Node) HasReady() bool { return n.hasReady() }

// Ready takes what there is; the next one has only what is new.
func (n *Node) Ready() Ready { return n.ready() }

// Persisted says that all Readys up to number are durable.
func (n *Node) Persisted(number uint64) {
	if number > n.number {
		panic(errors.Errorf("peer %d: ready %d persisted, the newest is %d", n.id, number, n.number))
	}
	n.log.persisted(number)
	n.onVotePersisted(number)
	n.onPersisted()
}

// AppliedTo says that everything up to index is applied.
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

// ReportUnreachable says that messages to a peer were lost.
func (n *Node) ReportUnreachable(peer uint64) {
	// What was in flight is probably gone: ask where the peer is before more of
	// the log is sent into the void.
	if p := n.progress(peer); p != nil && p.State == tracker.Replicate && p.Match < n.log.lastIndex() {
		p.BecomeProbe()
		p.Waiting, p.QuietSince = true, n.clock
	}
}

// ReportSnapshot says whether the snapshot sent to a peer has arrived.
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
	// The peer's own answer, or the next sign of life after a pause, goes on.
	p.Waiting, p.QuietSince = true, n.clock
}

// progress is another member as this leader sees it.
func (n *Node) progress(peer uint64) *tracker.Progress {
	if n.role != Leader || peer == n.id {
		return nil
	}
	return n.tracker.Get(peer)
}
