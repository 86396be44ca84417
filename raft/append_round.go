package raft

import "github.com/flotillakv/flotilla/raft/tracker"

// With OfferRound, a group that is being written to needs no heartbeats. A follower treats
// an append as it treats a heartbeat: it restarts its election clock, and promises not to vote. So
// only the leader takes part in these steps, and no message changes.
//
//  1. At most once a tick, a Ready with a new entry numbers a round, and sends no heartbeat for it.
//     INVARIANT: no earlier Ready has sent that entry. Otherwise an acknowledgement could be older
//     than the round, and the lease would outlast the follower's promise.
//  2. A member that acknowledges the entry has responded to the round.
//  3. When all members have, the next heartbeat is due a whole interval after the round. If one of
//     them is down, lags or has a slow disk, the heartbeats keep their schedule.

// appendRound is the newest round that an entry has carried.
type appendRound struct {
	number uint64 // 0 if there was none
	index  uint64
	tick   uint64
}

// beginAppendRound is step 1. It returns the round, or 0 if there is none. It must precede
// readyToWrite, after which new entries cannot be told from others.
func (n *Node) beginAppendRound() uint64 {
	l := &n.leading
	if !l.roundOffered || !n.log.hasUnsent() || l.appendRound.tick == n.clock {
		return 0
	}
	if n.needsHeartbeats() || !n.allResponded(l.appendRound.number) {
		return 0
	}

	l.rounds.sent++
	l.appendRound = appendRound{number: l.rounds.sent, index: n.log.lastIndex(), tick: n.clock}
	if self := n.tracker.Get(n.id); self != nil {
		self.Round = l.rounds.sent
	}
	return l.rounds.sent
}

// needsHeartbeats reports whether the leadership or the membership is changing, or a transfer has
// failed in this term. Only a heartbeat says that a transfer is over. The lease depends on that, and
// a follower forgets it when it restarts.
func (n *Node) needsHeartbeats() bool {
	l := &n.leading
	return l.settled != 0 || l.transfer.to != 0 || l.parting != 0 || l.pendingConf > n.log.applied ||
		!n.committedInTerm()
}

// confirmAppendRound is steps 2 and 3, for a member whose Match has advanced.
func (n *Node) confirmAppendRound(p *tracker.Progress) {
	r := n.leading.appendRound
	if p.Round >= r.number || p.Match < r.index {
		return
	}
	p.Round = r.number

	if n.allResponded(r.number) {
		// The round began between two ticks, so the first of the ticks since then does not count.
		n.heartbeatElapsed = min(n.heartbeatElapsed, int(n.clock-r.tick)-1)
		n.leading.syncPoint = max(n.leading.syncPoint, min(r.index, n.log.committed))
	}
}

func (n *Node) allResponded(round uint64) bool {
	for _, p := range n.tracker.Members() {
		if p.Round < round {
			return false
		}
	}
	return true
}
