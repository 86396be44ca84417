package safepoint

import (
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/internal/errcode"
)

// State is all that garbage collection remembers. The zero value is that of a new cluster. The
// methods never change the elements of its slices, so a copy of a State is independent.
type State struct {
	Points
	Holds []Hold // sorted by compareHolds

	Keyspaces []KeyspacePoint // sorted by id
}

// Points is the part of a State that concerns the whole cluster, beside its holds.
// All fields are timestamps; 0 means none.
type Points struct {
	Txn        uint64 `json:"txn_safe_point"`
	GC         uint64 `json:"gc_safe_point"`
	LocksEnded uint64 `json:"locks_ended"`

	// LastRound is the time from which the interval to the next round counts.
	LastRound uint64 `json:"last_round"`

	// Spared is the start of the oldest live transaction that the last round spared, and
	// SparedSince the time at which a round first did so.
	Spared      uint64 `json:"spared,omitempty"`
	SparedSince uint64 `json:"spared_since,omitempty"`
}

// Refused is the error of a request that the state does not allow. The state is unchanged.
type Refused struct {
	Cause Cause
	Why   string
}

func (e *Refused) Error() string { return e.Why }

// Code returns "invalid_request" for the cause Invalid, and "failed_precondition" otherwise.
func (e *Refused) Code() string {
	if e.Cause == Invalid {
		return errcode.InvalidRequest
	}
	return errcode.FailedPrecondition
}

// Cause classifies a refusal.
type Cause uint8

// The causes of a refusal.
const (
	Invalid  Cause = iota // no state would allow the request
	TooLate               // the transaction safe point has passed the requested time
	Conflict              // the request may succeed in another state
)

// Refuse returns a *Refused.
func Refuse(cause Cause, format string, args ...any) error {
	return &Refused{cause, fmt.Sprintf(format, args...)}
}

// CollectPoint returns the time up to which stores may delete.
func (p Points) CollectPoint() uint64 { return min(p.GC, p.LocksEnded) }

// AwaitsLocks reports whether deletion waits for the scheduler to end locks.
func (p Points) AwaitsLocks() bool { return p.LocksEnded+1 < p.GC }

// Check returns an error if no sequence of steps leads to s.
func (s *State) Check() error {
	if s.GC > s.Txn || s.LocksEnded >= max(s.Txn, 1) {
		return fmt.Errorf("the GC safe point %d or the end of locks %d is ahead of the transaction safe point %d", s.GC, s.LocksEnded, s.Txn)
	}
	if h := s.lowest(); h != nil && h.At < s.Txn {
		return fmt.Errorf("the transaction safe point %d has passed %v", s.Txn, h)
	}
	return nil
}

// Expire removes the holds whose time to live has passed. It comes before every other step.
func (s *State) Expire(now uint64) {
	s.Holds = slices.DeleteFunc(slices.Clone(s.Holds), func(h Hold) bool { return h.Expires <= now })
}

// AdvanceTxn moves the transaction safe point towards target, and returns the hold that stopped
// it, if any. A target that it has passed changes nothing.
func (s *State) AdvanceTxn(now, target uint64) (*Hold, error) {
	if target > now {
		return nil, Refuse(Invalid, "safe point %d (%s) is in the future: the cluster's time is %s", target, text(target), text(now))
	}
	return s.advanceTxn(target), nil
}

func (s *State) advanceTxn(target uint64) *Hold {
	reached, h := s.limit(target)
	s.Txn = max(s.Txn, reached)
	return h
}

// limit returns target, or the time of the lowest hold before it together with that hold.
func (s *State) limit(target uint64) (uint64, *Hold) {
	if h := s.lowest(); h != nil && h.At < target {
		return h.At, h
	}
	return target, nil
}

// SetTxn is like AdvanceTxn, for a caller that cannot learn the result: it refuses unless the
// transaction safe point becomes exactly target.
func (s *State) SetTxn(now, target uint64) error {
	if target < s.Txn {
		return Refuse(TooLate, "safe point %d is before the current one, %d (%s), which never goes back", target, s.Txn, text(s.Txn))
	}
	if _, h := s.limit(target); h != nil && target <= now {
		return Refuse(Conflict, "safe point %d would pass %v", target, h)
	}
	_, err := s.AdvanceTxn(now, target)
	return err
}

// AdvanceGC moves the GC safe point to target. A target that it has passed changes nothing.
func (s *State) AdvanceGC(target uint64) error {
	if target > s.Txn {
		return Refuse(Conflict, "GC safe point %d is after the transaction safe point %d: advance that one first", target, s.Txn)
	}
	s.GC = max(s.GC, target)
	return nil
}

// AdvanceBoth moves both safe points towards target, for a client that knows only one.
func (s *State) AdvanceBoth(now, target uint64) error {
	if _, err := s.AdvanceTxn(now, target); err != nil {
		return err
	}
	return s.AdvanceGC(min(target, s.Txn))
}
