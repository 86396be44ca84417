package client

import (
	"bytes"
	"slices"
)

// The most that a transaction remembers of its reads.
const (
	maxReadKeys     = 100_000
	maxReadKeyBytes = 16 << 20
	maxReadRanges   = 256
)

// readSet records what a transaction has read from its snapshot, in bounded memory. A set that has
// overflowed covers every key, so it never denies a read. It holds no values, and locks nothing.
// The zero value is empty.
type readSet struct {
	keys   map[string]struct{}
	bytes  int
	ranges []readRange
	all    bool // something did not fit, so every key may have been read
}

type readRange struct{ from, to []byte }

// Add records a key.
func (s *readSet) Add(key []byte) {
	if _, ok := s.keys[string(key)]; ok {
		return
	}
	if len(s.keys) == maxReadKeys || s.bytes+len(key) > maxReadKeyBytes {
		s.all = true
		return
	}
	if s.keys == nil {
		s.keys = map[string]struct{}{}
	}
	s.keys[string(key)] = struct{}{}
	s.bytes += len(key)
}

// AddRange records [from, to), and keeps the slices. An empty to means no upper bound.
func (s *readSet) AddRange(from, to []byte) {
	if len(s.ranges) == maxReadRanges {
		s.all = true
		return
	}
	s.ranges = append(s.ranges, readRange{from, to})
}

// Covers reports whether key may have been read. It is true for all keys once something has not fit.
func (s *readSet) Covers(key []byte) bool {
	_, ok := s.keys[string(key)]
	return ok || s.all || slices.ContainsFunc(s.ranges, func(r readRange) bool {
		return bytes.Compare(key, r.from) >= 0 && (len(r.to) == 0 || bytes.Compare(key, r.to) < 0)
	})
}
