package raft

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft/tracker"
)

// An idle group sleeps: no ticks, no messages, no elections.
//
//  1. The leader is told to Quiesce and finds everything at rest: all is applied, every
//     member has the whole log, no read waits. Its next heartbeats name the end of the
//     log.
//  2. A follower whose log ends there, all of it committed and durable, falls
//     asleep and says so. Its promise not to vote against the leader stands still
//     with its clock: asleep, it is never over.
//  3. When all have said so the leader sleeps too. Members that the caller knows
//     to be down are not waited for.
//  4. Anything to do wakes the leader, and its next heartbeat wakes the others. A
//     follower is woken by its leader, by a newer leader, by a transfer's vote request,
//     or by its caller, which knows that the leader's store is lost; then it waits a
//     whole election time-out as if it had just heard the leader. Nothing else wakes it,
//     because of 5, not even a delayed message of its leader; it wakes the leader instead
//     (wakeLeader).
//  5. So the lease of a sleeping leader needs no heartbeat of the group. It relies on the
//     heartbeats between stores: see QuiescentLease.

// quiesce begins to fall asleep.
func (n *Node) quiesce(down []uint64) bool {
	switch {
	case n.asleep:
		return true
	case n.leading.drowsy != 0, !n.atRest(down):
		return false
	}
	for _, p := range n.tracker.Members() {
		p.Asleep = p.ID == n.id
		for _, id := range down {
			p.Asleep = p.Asleep || p.ID == id
		}
	}
	n.leading.drowsy = n.leading.rounds.sent + 1
	n.leading.rounds.wanted = true
	n.maybeSleep()
	return n.asleep
}

// atRest reports whether the leader and every member that is up have nothing to do.
func (n *Node) atRest(down []uint64) bool {
	last := n.log.lastIndex()
	if n.role != Leader || n.forced() || n.log.applied != last || n.log.durable() != last || n.log.failed != nil ||
		n.tracker.Joint() || n.leading.transfer.to != 0 || n.leading.parting != 0 ||
		len(n.leading.reads.waiting)+len(n.readStates)+len(n.messages)+len(n.messagesAfterSync) > 0 {
		return false
	}
next:
	for _, p := range n.tracker.Members() {
		for _, id := range down {
			if p.ID == id && p.ID != n.id {
				continue next
			}
		}
		if p.Match != last || (p.ID != n.id && p.State != tracker.Replicate) {
			return false
		}
	}
	return true
}

// maybeSleep puts the leader to sleep once all members sleep.
func (n *Node) maybeSleep() {
	for _, p := range n.tracker.Members() {
		if !p.Asleep {
			return
		}
	}
	n.asleep = true
	n.leading.rounds.wanted = false
	n.trim()
}

// trim releases spare capacity.
func (n *Node) trim() {
	n.log.trim()
	for _, p := range n.tracker.Members() {
		if p.Inflights.Count() == 0 {
			p.Inflights.Reset()
		}
	}
}

// onAsleep records that a follower sleeps since a round.
func (n *Node) onAsleep(p *tracker.Progress, round uint64) {
	if n.leading.drowsy != 0 && round >= n.leading.drowsy {
		p.Asleep = true
		n.maybeSleep()
	}
}

// fallAsleep is the follower's part: REQUIRES a heartbeat of its leader.
func (n *Node) fallAsleep(m *eraftpb.Message) bool {
	if n.asleep = m.Index != 0 && m.Index == n.log.lastIndex() && n.log.matches(m.Index, m.LogTerm) &&
		n.log.committed == m.Index && n.log.durable() == m.Index && n.voteRefusal == 0 && n.log.failed == nil; n.asleep {
		n.slept, _ = DecodeRound(m.Context)
		n.trim()
	}
	return n.asleep
}

// isLate reports whether the leader sent m no later than the heartbeat that put this
// follower to sleep. Such a message must not wake the follower: the leader would not
// notice, and its lease relies on the follower's sleep.
func (n *Node) isLate(m *eraftpb.Message) bool {
	switch m.MsgType {
	case eraftpb.MessageType_MsgHeartbeat:
		round, ok := DecodeRound(m.Context)
		return ok && round <= n.slept
	case eraftpb.MessageType_MsgAppend:
		return m.Index+uint64(len(m.Entries)) <= n.log.lastIndex()
	default:
		return false
	}
}

// stayAwake wakes a leader, or keeps it from falling asleep: there is something to do.
func (n *Node) stayAwake() {
	if n.leading.drowsy == 0 {
		return
	}
	n.leading.drowsy = 0
	n.asleep = false
	// Sleeping followers are woken by a round that does not name the end of the log.
	n.leading.rounds.wanted = true
	n.heartbeatElapsed = 0
}

// wake ends the sleep because the caller wants it.
func (n *Node) wake() {
	if n.role == Leader {
		n.stayAwake()
		return
	}
	n.asleep = false
}

// sleepsThrough reports whether a sleeping follower ignores m: a message of a later term
// that is neither from a leader nor a vote request.
func (n *Node) sleepsThrough(m *eraftpb.Message) bool {
	if !n.asleep || n.role == Leader || m.Term <= n.term || isVoteRequest(m) {
		return false
	}
	switch m.MsgType {
	case eraftpb.MessageType_MsgAppend, eraftpb.MessageType_MsgHeartbeat, eraftpb.MessageType_MsgSnapshot:
		return false
	default:
		return true
	}
}

// wakeLeader wakes the leader, because another member is awake.
func (n *Node) wakeLeader() {
	switch {
	case n.role == Leader:
		n.stayAwake()
	case n.asleep:
		n.send(&eraftpb.Message{
			MsgType: eraftpb.MessageType_MsgHeartbeatResponse, To: n.leader, Context: EncodeRound(0),
		})
	}
}

// quiescentLease returns the stamp that a quorum reaches.
func (n *Node) quiescentLease(heard func(peer uint64) uint64) uint64 {
	if !n.asleep || n.role != Leader {
		return 0
	}
	return n.tracker.Voters.Reached(heard)
}
