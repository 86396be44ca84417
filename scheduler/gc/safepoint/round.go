package safepoint

import "time"

// Grace is how long a live transaction may keep the safe point back.
const Grace = time.Hour

// Round holds the times of one round of collection.
type Round struct {
	Now    uint64
	Wanted uint64 // the safe point if nothing holds it
}

// NewRound returns the round at now for versions that live for life.
func NewRound(now uint64, life time.Duration) Round { return Round{now, before(now, life)} }

// Target returns the transaction safe point that the holds allow a round.
func (s *State) Target(r Round) uint64 {
	target, _ := s.limit(r.Wanted)
	return target
}

// Overdue returns the start at or before which a live transaction has used up its grace.
func (s *State) Overdue(r Round) uint64 { return before(max(r.Wanted, s.Txn), Grace) }

// Publish moves the transaction safe point towards target, after a search for live transactions
// before target. alive is the start of the oldest one, or 0. An overdue transaction hides younger
// ones, so the safe point then passes only overdue ones.
func (s *State) Publish(r Round, target, alive uint64) {
	if alive != 0 {
		target = min(target, max(alive, s.Overdue(r)+1))
	}
	s.advanceTxn(target)
}

// EndedLocks records a pass over the whole key space that ended all locks up to upTo, except
// those of live transactions that began at spared or later. spared is 0 if there were none.
func (s *State) EndedLocks(upTo, spared uint64) {
	if spared != 0 {
		upTo = min(upTo, spared-1)
	}
	s.LocksEnded = max(s.LocksEnded, upTo)
}

// Spare records the start of the oldest live transaction that a round has left alone, or 0.
func (s *State) Spare(r Round, start uint64) {
	switch start {
	case 0:
		s.Spared, s.SparedSince = 0, 0
	case s.Spared:
	default:
		s.Spared, s.SparedSince = start, r.Now
	}
}

// Finish moves the GC safe point as far as the round wants and the ended locks allow.
func (s *State) Finish(r Round) {
	s.GC = max(s.GC, min(r.Wanted, s.Txn, s.LocksEnded+1))
	s.LastRound = r.Now
	s.forgetKeyspaces()
}

// Blocker is what keeps collection back. Since is when it began to do so, and Expires is when it
// stops at the latest. A transaction has neither Name nor From, and At is its start.
type Blocker Hold

// Blocker returns what keeps collection back at now, or nil.
func (s *State) Blocker(now uint64, life time.Duration) *Blocker {
	h := s.lowest()
	switch expires := after(s.Spared, life+Grace); {
	case s.Spared != 0 && now < expires && (h == nil || s.Spared < h.At):
		return &Blocker{Kind: Transaction, At: s.Spared, Since: s.SparedSince, Expires: expires}
	case h != nil && h.At < before(now, life):
		h.Since = max(h.Since, after(h.At, life))
		return (*Blocker)(h)
	case h != nil && h.At == s.Txn: // a client has moved the safe point up to it
		return (*Blocker)(h)
	}
	return nil
}
