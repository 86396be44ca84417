package safepoint

import (
	"cmp"
	"slices"
	"time"
)

// KeyspacePoint is the safe point of a keyspace with a shorter history than the cluster's. It
// outlasts that setting, and the keyspace itself, until the cluster's collect point has caught up.
type KeyspacePoint struct {
	ID uint32 `json:"id"`
	At uint64 `json:"safe_point"` // only grows; all earlier locks of the cluster were ended

	// HexPrefix is the prefix of a prefix keyspace, which the catalog may forget after a drop. It is
	// hexadecimal, because a string of JSON cannot hold arbitrary bytes.
	HexPrefix string `json:"prefix,omitempty"`

	// Wanted is the last round's goal, and Spared the start of the oldest live transaction that it
	// found, or 0. They only explain At.
	Wanted uint64 `json:"wanted"`
	Spared uint64 `json:"spared,omitempty"`
}

// CollectPoint returns the time up to which stores may delete in the keyspace. A transaction that
// began exactly at the safe point may still write.
func (k KeyspacePoint) CollectPoint() uint64 { return max(k.At, 1) - 1 }

func (s *State) findKeyspace(id uint32) (int, bool) {
	return slices.BinarySearchFunc(s.Keyspaces, id, func(k KeyspacePoint, id uint32) int { return cmp.Compare(k.ID, id) })
}

// Keyspace returns the point of a keyspace, whose times are 0 if it has none.
func (s *State) Keyspace(id uint32) KeyspacePoint {
	if i, found := s.findKeyspace(id); found {
		return s.Keyspaces[i]
	}
	return KeyspacePoint{ID: id}
}

// AdvanceKeyspaces moves the safe point of each keyspace towards the Wanted of its goal, as far as
// the holds allow. It follows a pass that has ended all locks before these times, except those of
// live transactions that began at spared or later. spared is 0 if there were none.
func (s *State) AdvanceKeyspaces(goals []KeyspacePoint, spared uint64) {
	s.Keyspaces = slices.Clone(s.Keyspaces)
	for _, k := range goals {
		allowed, _ := s.limit(min(k.Wanted, cmp.Or(spared, Never)))
		k.At, k.Spared = max(s.Keyspace(k.ID).At, allowed), spared

		if i, found := s.findKeyspace(k.ID); found {
			s.Keyspaces[i] = k
		} else {
			s.Keyspaces = slices.Insert(s.Keyspaces, i, k)
		}
	}
}

// forgetKeyspaces removes the points that the cluster's have overtaken.
func (s *State) forgetKeyspaces() {
	s.Keyspaces = slices.DeleteFunc(slices.Clone(s.Keyspaces), func(k KeyspacePoint) bool {
		return max(k.At, k.Wanted) <= s.CollectPoint()
	})
}

// KeyspaceBlocker returns what keeps a keyspace's safe point from the last round's goal, or nil.
// life is the cluster's. The result's Since is when the hold was set or the transaction began.
func (s *State) KeyspaceBlocker(id uint32, life time.Duration) *Blocker {
	k := s.Keyspace(id)
	allowed, h := s.limit(k.Wanted)
	if k.Spared != 0 && k.Spared < allowed {
		return &Blocker{Kind: Transaction, At: k.Spared, Since: k.Spared, Expires: after(k.Spared, life+Grace)}
	}
	return (*Blocker)(h)
}
