package raft

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft/confchange"
	"github.com/flotillakv/flotilla/raft/tracker"
)

// A membership change:
//
//  1. The leader proposes it as an entry. It must have committed an entry of its own
//     term, and no earlier change may be waiting: then its configuration is the newest
//     that any member can be using, and the one after it meets it in every quorum.
//  2. The entry is committed by the configuration in force, not by the new one.
//  3. Each member that applies it calls ApplyConfChange; from then on that member counts
//     by the new one. Until a committed change is applied the member does not campaign
//     (knowsConfiguration).
//  4. A joint configuration is left by a second, empty change, which the leader proposes
//     by itself unless the change said explicit. A leader that loses its vote by it
//     transfers leadership first, and its successor proposes it.
//  5. A leader that is no longer a voter goes on until the others know that it
//     has left, and then steps down.

// proposeConfChange checks that no change is pending and that the group keeps a quorum,
// and proposes the change.
func (n *Node) proposeConfChange(cc *eraftpb.ConfChangeV2) (index, term uint64, err error) {
	switch {
	case n.role != Leader:
		return 0, 0, ErrNotLeader
	case !n.committedInTerm(), n.leading.pendingConf > n.log.applied:
		return 0, 0, ErrConfChangePending
	case !n.mayForce(cc):
		return 0, 0, ErrForced
	}
	next, err := confchange.Next(n.tracker.Config, cc)
	if err != nil {
		return 0, 0, &BadConfChange{Peer: n.id, Why: err.Error()}
	}
	if err := n.admit(&next); err != nil {
		return 0, 0, err
	}
	data, err := cc.Marshal()
	if err != nil {
		return 0, 0, &BadConfChange{Peer: n.id, Why: err.Error()}
	}
	index, term, err = n.propose(&eraftpb.Entry{EntryType: eraftpb.EntryType_EntryConfChangeV2, Data: data})
	if err == nil {
		n.leading.pendingConf = index
	}
	return index, term, err
}

// admit returns an error if the group could not work with the next configuration.
func (n *Node) admit(next *tracker.Config) error {
	if n.replacesVoters() && n.tracker.Joint() {
		return nil // it can take a vote only after it has left the joint configuration
	}
	if !next.Voters.Contains(n.id) {
		return ErrLeaderLeaves // jointly it may: another voter takes over before the end
	}
	for _, id := range next.Voters.Incoming {
		if !n.tracker.Voters.Contains(id) {
			if err := n.inSync(id); err != nil {
				return err
			}
		}
	}
	// A quorum of silent members would stop the group permanently, and so would one of
	// members that cannot lead. A member that this leader has never heard does not count.
	patience := uint64(n.cfg.ElectionTicks)
	well := next.Voters.Without(n.tracker.Lost()).Reached(func(id uint64) uint64 {
		p := n.tracker.Get(id)
		if id == n.id || (p != nil && n.clock-p.ActiveTick < patience && p.Match >= max(1, n.leading.syncPoint)) {
			return 1
		}
		return 0
	})
	if well == 0 {
		return ErrQuorumAtRisk
	}
	return nil
}

// inSync returns an error unless a learner has the entries that were committed at the
// last heartbeat. A voter that has to catch up first would count in every quorum and help
// in none.
func (n *Node) inSync(id uint64) error {
	behind := &NotInSync{Peer: id, Need: n.leading.syncPoint}
	p := n.tracker.Get(id)
	if p == nil {
		return behind
	}
	behind.Match = p.Match
	if p.Match < n.leading.syncPoint {
		return behind
	}
	return nil
}

// applyConfChange puts a change in force. One that was delivered before a snapshot
// replaced everything is over: the snapshot's configuration is later.
func (n *Node) applyConfChange(cc *eraftpb.ConfChangeV2) (eraftpb.ConfState, error) {
	if n.log.installing != 0 {
		return n.tracker.ConfState(), nil
	}
	next, err := confchange.Next(n.tracker.Config, cc)
	if err != nil {
		return n.tracker.ConfState(), &BadConfChange{Peer: n.id, Why: err.Error()}
	}
	n.switchTo(next)
	return n.tracker.ConfState(), nil
}

func (n *Node) switchTo(next tracker.Config) {
	n.tracker.Switch(next, n.log.lastIndex()+1, n.clock)
	votes := n.tracker.Voters.Contains(n.id) || n.replacesVoters()
	switch {
	case n.role == Leader:
		n.onLeaderSwitched(votes)
	case n.role != Follower && !votes:
		n.becomeFollower(n.term, 0)
	}
}

// onLeaderSwitched adapts the leader to a new configuration: fewer voters may be a quorum
// already.
func (n *Node) onLeaderSwitched(votes bool) {
	if to := n.leading.transfer.to; to != 0 && !n.tracker.Voters.Incoming.Contains(to) {
		n.abortTransfer()
	}
	n.stayAwake()
	n.advanceCommit()
	n.answerReads()
	if !votes {
		// A remaining member must learn the commit index, or the members that are left may need
		// this one to elect a leader. Every heartbeat tells it.
		n.leading.parting = n.leading.rounds.sent + 1
		n.leading.rounds.wanted = true
	}
}

// maybePart ends a leadership that has left the group, once a quorum of the remaining
// voters has answered a round sent after that.
func (n *Node) maybePart() {
	if parting := n.leading.parting; parting != 0 && n.confirmedRound() >= parting {
		n.becomeFollower(n.term, 0)
	}
}

// maybeLeaveJoint ends a joint configuration that has AutoLeave. The entry counts nothing
// against the cap of uncommitted bytes and waits for no promotion: both sets of voters
// have agreed to it when they entered.
func (n *Node) maybeLeaveJoint() {
	if n.role != Leader || !n.tracker.AutoLeave || n.leading.transfer.to != 0 ||
		!n.committedInTerm() || n.leading.pendingConf > n.log.applied {
		return
	}
	if !n.tracker.Voters.Incoming.Contains(n.id) && !n.leading.offered && !n.forced() {
		n.leading.offered = true
		_ = n.transferLeader(n.successor()) // cannot be rejected: it stays a voter and is not this one
		return
	}
	n.append(&eraftpb.Entry{EntryType: eraftpb.EntryType_EntryConfChangeV2})
	n.leading.pendingConf = n.log.lastIndex()
}

// successor returns the voter of the next configuration that has the most of the log.
func (n *Node) successor() (id uint64) {
	most := uint64(0)
	for _, voter := range n.tracker.Voters.Incoming {
		if p := n.tracker.Get(voter); id == 0 || p.Match > most {
			id, most = voter, p.Match
		}
	}
	return id
}

// DecodeConfChange reads the change in an entry, of either form.
func DecodeConfChange(e *eraftpb.Entry) (*eraftpb.ConfChangeV2, error) {
	switch e.GetEntryType() {
	case eraftpb.EntryType_EntryConfChangeV2:
		cc := new(eraftpb.ConfChangeV2)
		if err := cc.Unmarshal(e.GetData()); err != nil {
			return nil, errors.Wrapf(err, "configuration change at %d", e.GetIndex())
		}
		return cc, nil
	case eraftpb.EntryType_EntryConfChange:
		var old eraftpb.ConfChange
		if err := old.Unmarshal(e.GetData()); err != nil {
			return nil, errors.Wrapf(err, "configuration change at %d", e.GetIndex())
		}
		return &eraftpb.ConfChangeV2{
			Context: slices.Clone(old.Context),
			Changes: []*eraftpb.ConfChangeSingle{{ChangeType: old.ChangeType, NodeId: old.NodeId}},
		}, nil
	default:
		return nil, errors.Errorf("entry %d is no configuration change", e.GetIndex())
	}
}
