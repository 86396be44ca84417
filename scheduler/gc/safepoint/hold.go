package safepoint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// The limits of holds.
const (
	MaxHolds     = 100
	MaxNameBytes = 256

	// maxAhead is how far in the future a hold may lie. A client may take the time from its own clock.
	maxAhead = time.Minute
)

// Worker is the name under which older clients move the transaction safe point itself.
const Worker = "gc_worker"

// Kind says what keeps the safe point back.
type Kind string

// The kinds. As in PD, a barrier and a service safe point of one name are the same hold, and
// global barriers have names of their own.
const (
	Barrier       Kind = "barrier"
	Service       Kind = "service safe point"
	GlobalBarrier Kind = "global barrier"
	Transaction   Kind = "transaction" // only of a Blocker
)

// Hold keeps the transaction safe point at or before a time.
type Hold struct {
	Kind    Kind   `json:"kind"`
	Name    string `json:"name"`
	From    string `json:"from"`            // the host that set it last
	Owner   string `json:"owner,omitempty"` // the user who set it last; empty for an administrator
	At      uint64 `json:"at"`              // the time that it keeps readable
	Since   uint64 `json:"since"`           // when it was first set
	Expires uint64 `json:"expires"`         // Never if it has no time to live
}

func (h *Hold) String() string {
	return fmt.Sprintf("%s %q at %d (%s)", h.Kind, h.Name, h.At, text(h.At))
}

// TTL returns the remaining time to live of a hold that has not expired, or Forever.
func (h *Hold) TTL(now uint64) time.Duration {
	if h.Expires == Never {
		return Forever
	}
	return Time(h.Expires).Sub(Time(now))
}

// Key identifies a hold. Holds are sorted by it.
func (h *Hold) Key() string {
	if h.Kind == GlobalBarrier {
		return "global/" + h.Name
	}
	return "local/" + h.Name
}

func compareHolds(a, b Hold) int { return cmp.Compare(a.Key(), b.Key()) }

// lowest returns the hold of the earliest time, or nil.
func (s *State) lowest() *Hold {
	if len(s.Holds) == 0 {
		return nil
	}
	h := slices.MinFunc(s.Holds, func(a, b Hold) int { return cmp.Compare(a.At, b.At) })
	return &h
}

// SetHold adds a hold for ttl, or replaces the one of the same key. It fills in Since and
// Expires, and returns the result.
func (s *State) SetHold(now uint64, h Hold, ttl time.Duration) (Hold, error) {
	if err := checkName(h.Name); err != nil {
		return Hold{}, err
	}
	i, found := slices.BinarySearchFunc(s.Holds, h, compareHolds)
	switch {
	case !found && strings.ContainsFunc(h.Name, func(r rune) bool { return unicode.Is(unicode.Cf, r) }): // earlier releases stored such names
		return Hold{}, Refuse(Invalid, "the name %q has an invisible character", h.Name)
	case ttl < time.Millisecond:
		return Hold{}, Refuse(Invalid, "%s %q needs a positive time to live", h.Kind, h.Name)
	case h.At > after(now, maxAhead):
		return Hold{}, Refuse(Invalid, "%v is in the future: the cluster's time is %s", &h, text(now))
	case h.At < s.Txn:
		return Hold{}, Refuse(TooLate, "%v is behind the transaction safe point %d (%s): older versions may be deleted already", &h, s.Txn, text(s.Txn))
	case !found && len(s.Holds) >= MaxHolds:
		return Hold{}, Refuse(Conflict, "the cluster has %d barriers and service safe points, which is the limit: release one first", MaxHolds)
	}
	h.Since, h.Expires = now, after(now, ttl)
	rest := s.Holds[i:]
	if found {
		h.Since, rest = rest[0].Since, rest[1:]
	}
	s.Holds = slices.Concat(s.Holds[:i], []Hold{h}, rest)
	return h, nil
}

// CheckPromotion refuses a hold of a time before the cluster's promotion, which no store serves.
func (h *Hold) CheckPromotion(promoted uint64) error {
	if h.At < promoted {
		return Refuse(TooLate, "%v is before the cluster's promotion at %d (%s), where its history begins", h, promoted, text(promoted))
	}
	return nil
}

// Release removes a hold and returns it, or nil if there is none of that name.
func (s *State) Release(kind Kind, name string) (*Hold, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	i, found := slices.BinarySearchFunc(s.Holds, Hold{Kind: kind, Name: name}, compareHolds)
	if !found {
		return nil, nil
	}
	h := s.Holds[i]
	s.Holds = slices.Concat(s.Holds[:i], s.Holds[i+1:])
	return &h, nil
}

func checkName(name string) error {
	switch {
	case name == "" || len(name) > MaxNameBytes:
		return Refuse(Invalid, "the name of a barrier or service has 1 to %d bytes, not %d", MaxNameBytes, len(name))
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
		return Refuse(Invalid, "the name %q is not printable text", name)
	case name == Worker:
		return Refuse(Invalid, "the name %q is reserved for the transaction safe point itself, which neither expires nor can be removed", name)
	}
	return nil
}

// Restore adds the holds of a lost scheduler, except those that have expired, that the safe point
// has passed, or that were set again. It may exceed MaxHolds rather than drop one.
func (s *State) Restore(now uint64, lost []Hold) {
	for _, h := range lost[:min(len(lost), MaxHolds)] {
		i, found := slices.BinarySearchFunc(s.Holds, h, compareHolds)
		if !found && h.Expires > now && h.At >= s.Txn {
			s.Holds = slices.Concat(s.Holds[:i], []Hold{h}, s.Holds[i:])
		}
	}
}
