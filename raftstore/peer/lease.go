package peer

import "time"

// lease is the time until which this leader may answer reads alone.
//
// It starts when a quorum has answered a heartbeat round and is counted from
// the moment that round was about to be SENT: a follower may have started its
// own election timer right then.
//
// INVARIANT: length*(1+drift) <= (shortest election time-out - one tick)*(1-drift);
// raftstore.Config.Validate holds it.
type lease struct {
	length time.Duration
	sent   []sentRound // not yet confirmed, oldest first
	until  time.Duration
	open   bool   // an entry of the leader's own term has been applied
	held   uint64 // there is no lease until that index is applied
}

type sentRound struct {
	round uint64
	at    time.Duration
}

// onSent records that a heartbeat round is about to leave.
func (l *lease) onSent(round uint64, now time.Duration) {
	if round != 0 {
		l.sent = append(l.sent, sentRound{round, now})
	}
}

// onConfirmed extends the lease: a quorum has answered the round. A round
// without a stamp of its own counts from an earlier one.
func (l *lease) onConfirmed(round uint64) {
	n := 0
	for n < len(l.sent) && l.sent[n].round <= round {
		n++
	}
	if n > 0 {
		l.until = max(l.until, l.sent[n-1].at+l.length)
		l.sent = append(l.sent[:0], l.sent[n:]...)
	}
}

// hold suspends the lease until the entry at index has been applied here: others may act
// on it before that, and accept writes that a read here would not see. A change of
// leadership, without which the entry cannot be dropped, ends it too.
func (l *lease) hold(index uint64) { l.held = max(l.held, index) }

// onApplied ends the suspension.
func (l *lease) onApplied(index uint64) {
	if l.held <= index {
		l.held = 0
	}
}

// withdraw ends the lease: another peer may lead from now on.
func (l *lease) withdraw() { *l = lease{length: l.length, sent: l.sent[:0]} }

// published returns the deadline that readers compare with the clock, or 0.
func (l *lease) published() int64 {
	if !l.open || l.held != 0 {
		return 0
	}
	return int64(l.until)
}
