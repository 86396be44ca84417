package lease

import "time"

// Lease is the time until which this leader may answer reads alone.
//
// It starts when a quorum has answered a heartbeat round and is counted from
// the moment that round was about to be SENT: a follower may have started its
// own election timer right then.
//
// INVARIANT: length*(1+drift) <= (shortest election time-out - one tick)*(1-drift);
// raftstore.Config.Validate holds it.
type Lease struct {
	length time.Duration
	sent   []sentRound // not yet confirmed, oldest first
	until  time.Duration
	Open   bool   // an entry of the leader's own term has been applied
	held   uint64 // there is no lease until that index is applied
}

// New returns a lease that lasts so long from each confirmed round. It is not valid yet.
func New(length time.Duration) Lease { return Lease{length: length} }

type sentRound struct {
	round uint64
	at    time.Duration
}

// OnSent records that a heartbeat round is about to leave.
func (l *Lease) OnSent(round uint64, now time.Duration) {
	if round != 0 {
		l.sent = append(l.sent, sentRound{round, now})
	}
}

// OnConfirmed extends the lease: a quorum has answered the round. A round
// without a stamp of its own counts from an earlier one.
func (l *Lease) OnConfirmed(round uint64) {
	n := 0
	for n < len(l.sent) && l.sent[n].round <= round {
		n++
	}
	if n > 0 {
		l.Renew(l.sent[n-1].at)
		l.sent = append(l.sent[:0], l.sent[n:]...)
	}
}

// Renew extends the lease: a quorum has vouched for this leader since the given time.
func (l *Lease) Renew(from time.Duration) { l.until = max(l.until, from+l.length) }

// Held reports whether the lease is suspended.
func (l *Lease) Held() bool { return l.held != 0 }

// Trim releases spare capacity.
func (l *Lease) Trim() {
	if len(l.sent) == 0 {
		l.sent = nil
	}
}

// Hold suspends the lease until the entry at index has been applied here: others may act
// on it before that, and accept writes that a read here would not see. A change of
// leadership, without which the entry cannot be dropped, ends it too.
func (l *Lease) Hold(index uint64) { l.held = max(l.held, index) }

// OnApplied ends the suspension.
func (l *Lease) OnApplied(index uint64) {
	if l.held <= index {
		l.held = 0
	}
}

// Withdraw ends the lease: another peer may lead from now on.
func (l *Lease) Withdraw() { *l = Lease{length: l.length, sent: l.sent[:0]} }

// Allowed reports whether the leader may have a lease at all.
func (l *Lease) Allowed() bool { return l.Open && l.held == 0 }

// Published returns the deadline that readers compare with the clock, or 0.
func (l *Lease) Published() int64 {
	if !l.Allowed() {
		return 0
	}
	return int64(l.until)
}
