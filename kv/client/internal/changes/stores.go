package changes

import (
	"bytes"
	"errors"
	"slices"

	"github.com/flotillakv/flotilla/proto/feedpb"
)

// Unserved is a range that waits for a store.
type Unserved struct {
	Start, End []byte
	History
}

// Unserved returns the ranges that wait for a store, in the order of keys.
func (s *Sequence) Unserved() (ranges []Unserved) {
	for i, p := range s.parts {
		switch last := len(ranges) - 1; {
		case p.store != 0:
		case last >= 0 && ranges[last].History == p.History && bytes.Equal(ranges[last].End, p.start):
			ranges[last].End = s.endOf(i)
		default:
			ranges = append(ranges, Unserved{p.start, s.endOf(i), p.History})
		}
	}
	return ranges
}

// Assign gives unserved keys to a store. It calls add for each range that the store must be asked for.
// add returns the number of the request that will carry the range, counted from 1 in each stream.
func (s *Sequence) Assign(start, end []byte, store uint64, add func(*feedpb.Range) uint64) {
	for i, j := s.isolate(start, end); i < j; i++ {
		p := &s.parts[i]
		if s.choosing { // the former store's present may be below the safe point by now
			p.mark, p.answered = 0, false
		}
		p.store = store
		p.request = add(&feedpb.Range{Start: p.start, End: s.endOf(i), After: p.mark, Contents: s.o.Contents && !p.answered})
	}
}

// Serves reports whether a store has any keys.
func (s *Sequence) Serves(store uint64) bool {
	return slices.ContainsFunc(s.parts, func(p part) bool { return p.store == store })
}

// FirstKey returns the start of a store's first range.
func (s *Sequence) FirstKey(store uint64) (_ []byte, found bool) {
	i := slices.IndexFunc(s.parts, func(p part) bool { return p.store == store })
	if i < 0 {
		return nil, false
	}
	return s.parts[i].start, true
}

// Break takes all keys from a store. No further response of its stream may be applied.
func (s *Sequence) Break(store uint64) { unassign(s.parts, store) }

func unassign(parts []part, store uint64) {
	for i := range parts {
		if p := &parts[i]; p.store == store {
			p.store, p.request, p.History = 0, 0, History{p.Failures + 1, store}
		}
	}
}

var errNotAsked = errors.New("the response has keys that were not requested")

// servedBy returns the parts of a range that a store's response names.
func (s *Sequence) servedBy(store uint64, start, end []byte) ([]part, error) {
	if !s.covers(start, end) {
		return nil, errNotAsked
	}
	i, j := s.isolate(start, end)
	if slices.ContainsFunc(s.parts[i:j], func(p part) bool { return p.store != store }) {
		return nil, errNotAsked
	}
	return s.parts[i:j], nil
}
