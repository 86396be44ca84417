package recovery

import (
	"bytes"
	"slices"
	"sort"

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

func byStart(a, b keyRange) int { return bytes.Compare(a.start, b.start) }

// descriptors finds the regions that have some keys. The regions may overlap each other.
type descriptors struct {
	regions []*metapb.Region // by their start keys
	reach   []keyRange       // reach[i] has the highest end of regions[:i+1]
}

func indexOf(regions []*metapb.Region) (d descriptors) {
	d.regions = slices.SortedStableFunc(slices.Values(regions), func(a, b *metapb.Region) int { return byStart(rangeOf(a), rangeOf(b)) })
	for i, r := range d.regions {
		reach := rangeOf(r)
		if i > 0 && len(reach.end) > 0 && d.reach[i-1].endsAfter(reach.end) {
			reach = d.reach[i-1]
		}
		d.reach = append(d.reach, reach)
	}
	return d
}

func (d descriptors) overlapping(keys keyRange) (found []*metapb.Region) {
	first := sort.Search(len(d.reach), func(i int) bool { return d.reach[i].endsAfter(keys.start) })
	for _, r := range d.regions[first:] {
		if !keys.endsAfter(r.StartKey) {
			break
		}
		if rangeOf(r).endsAfter(keys.start) {
			found = append(found, r)
		}
	}
	return found
}

// rangeSet is a set of keys, as ranges in ascending order that neither overlap nor touch.
type rangeSet []keyRange

// unionOf returns the keys that are in any of the ranges. It reorders them.
func unionOf(ranges []keyRange) (set rangeSet) {
	slices.SortFunc(ranges, byStart)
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
