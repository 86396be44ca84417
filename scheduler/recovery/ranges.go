package recovery

import (
	"bytes"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
)

// keyRange is the keys in [start, end). An empty end is the end of the key space.
type keyRange struct{ start, end []byte }

func rangeOf(r *metapb.Region) keyRange { return keyRange{r.StartKey, r.EndKey} }

// endsAfter reports whether the range's end is above a key.
func (r keyRange) endsAfter(key []byte) bool { return len(r.end) == 0 || bytes.Compare(key, r.end) < 0 }

func (r keyRange) overlaps(other keyRange) bool {
	return other.endsAfter(r.start) && r.endsAfter(other.start)
}

func overlap(a, b *metapb.Region) bool { return rangeOf(a).overlaps(rangeOf(b)) }

// rangeSet is a set of keys, as ranges in ascending order that neither overlap nor touch.
type rangeSet []keyRange

// unionOf returns the keys that are in any of the ranges. It reorders them.
func unionOf(ranges []keyRange) (set rangeSet) {
	slices.SortFunc(ranges, func(a, b keyRange) int { return bytes.Compare(a.start, b.start) })
	for _, r := range ranges {
		if len(set) == 0 {
			set = append(set, r)
			continue
		}
		switch last := &set[len(set)-1]; {
		case !last.endsAfter(r.start) && !bytes.Equal(last.end, r.start):
			set = append(set, r)
		case len(last.end) > 0 && r.endsAfter(last.end):
			last.end = r.end
		}
	}
	return set
}

// near returns the bounds of the part of the set that overlaps r.
func (s rangeSet) near(r keyRange) (first, end int) {
	first, _ = slices.BinarySearchFunc(s, r.start, func(x keyRange, start []byte) int {
		if x.endsAfter(start) {
			return 1
		}
		return -1
	})
	end = first
	for end < len(s) && r.endsAfter(s[end].start) {
		end++
	}
	return first, end
}

func (s rangeSet) overlaps(r keyRange) bool {
	first, end := s.near(r)
	return first < end
}

// contains reports whether the set has all keys of r.
func (s rangeSet) contains(r keyRange) bool {
	first, end := s.near(r)
	if first == end {
		return false
	}
	x := s[first]
	return bytes.Compare(x.start, r.start) <= 0 && (len(x.end) == 0 || len(r.end) > 0 && bytes.Compare(r.end, x.end) <= 0)
}

// cut removes the keys of r from the set, and returns those that the set had.
func (s *rangeSet) cut(r keyRange) (removed rangeSet) {
	first, end := s.near(r)
	var kept rangeSet
	for _, x := range (*s)[first:end] {
		if bytes.Compare(x.start, r.start) < 0 {
			kept = append(kept, keyRange{x.start, r.start})
			x.start = r.start
		}
		if len(r.end) > 0 && x.endsAfter(r.end) {
			kept = append(kept, keyRange{r.end, x.end})
			x.end = r.end
		}
		removed = append(removed, x)
	}
	*s = slices.Replace(*s, first, end, kept...)
	return removed
}

// complement returns the keys that are not in the set.
func (s rangeSet) complement() rangeSet {
	rest := rangeSet{{}}
	for _, r := range s {
		rest.cut(r)
	}
	return rest
}
