package quorum

import (
	"math"
	"slices"
)

// Majority is a set of voters of which more than half decide. The ids are
// sorted and distinct.
//
// The empty set agrees to everything, so that the unused half of a Joint never
// stands in the way.
type Majority []uint64

// Contains reports whether id votes.
func (m Majority) Contains(id uint64) bool {
	_, found := slices.BinarySearch(m, id)
	return found
}

func (m Majority) without(ids []uint64) Majority {
	return slices.DeleteFunc(slices.Clone(m), func(id uint64) bool { return slices.Contains(ids, id) })
}

// Reached returns the largest number that a majority of voters is at or beyond.
func (m Majority) Reached(at func(id uint64) uint64) uint64 {
	n := len(m)
	if n == 0 {
		return math.MaxUint64
	}
	// Groups are small: seven voters fit the stack.
	var few [7]uint64
	numbers := few[:0]
	if n > len(few) {
		numbers = make([]uint64, 0, n)
	}
	for _, id := range m {
		numbers = insert(numbers, at(id))
	}
	// Ascending: the voters from here to the end are a majority.
	return numbers[n-(n/2+1)]
}

// insert keeps numbers ascending.
func insert(numbers []uint64, x uint64) []uint64 {
	numbers = append(numbers, x)
	for i := len(numbers) - 1; i > 0 && numbers[i-1] > x; i-- {
		numbers[i], numbers[i-1] = numbers[i-1], x
	}
	return numbers
}

// Vote returns the result of the ballots cast so far.
func (m Majority) Vote(ballot func(id uint64) Ballot) Result {
	if len(m) == 0 {
		return Won
	}
	yes, open := 0, 0
	for _, id := range m {
		switch ballot(id) {
		case Yes:
			yes++
		case Open:
			open++
		}
	}
	need := len(m)/2 + 1
	switch {
	case yes >= need:
		return Won
	case yes+open >= need:
		return Pending
	default:
		return Lost
	}
}
