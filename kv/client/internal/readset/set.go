package readset

import (
	"bytes"
	"maps"
	"slices"
)

// The most that a Set holds.
const (
	MaxKeys     = 100_000
	MaxKeyBytes = 16 << 20
	maxRanges   = 256
)

// Set holds keys and ranges of keys. The zero value is empty.
type Set struct {
	keys   map[string]struct{}
	bytes  int
	ranges []keyRange
	all    bool // something did not fit, so every key may have been read
}

type keyRange struct{ from, to []byte }

// Add records a key, and reports whether it fits.
func (s *Set) Add(key []byte) bool {
	if _, ok := s.keys[string(key)]; ok {
		return true
	}
	if len(s.keys) == MaxKeys || s.bytes+len(key) > MaxKeyBytes {
		s.all = true
		return false
	}
	if s.keys == nil {
		s.keys = map[string]struct{}{}
	}
	s.keys[string(key)] = struct{}{}
	s.bytes += len(key)
	return true
}

// AddRange records [from, to), and keeps the slices. An empty to means no upper bound.
func (s *Set) AddRange(from, to []byte) {
	if len(s.ranges) == maxRanges {
		s.all = true
		return
	}
	s.ranges = append(s.ranges, keyRange{from, to})
}

// Covers reports whether key may have been read. It is true for all keys once something has not fit.
func (s *Set) Covers(key []byte) bool {
	_, ok := s.keys[string(key)]
	return ok || s.all || slices.ContainsFunc(s.ranges, func(r keyRange) bool {
		return bytes.Compare(key, r.from) >= 0 && (len(r.to) == 0 || bytes.Compare(key, r.to) < 0)
	})
}

// Keys returns the keys that Add has recorded, in order.
func (s *Set) Keys() []string { return slices.Sorted(maps.Keys(s.keys)) }
