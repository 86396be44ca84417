package isolation

import "slices"

// checkTimestamps checks that starts are unique, and that commits come after them.
func (e *exact) checkTimestamps() {
	starts := map[uint64]int{}
	for i := range e.h {
		t := &e.h[i]
		if t.Outcome == Committed && t.writes() && t.Commit <= t.Start {
			e.add(BadTimestamp, "%s did not commit after its start", e.describe(i))
		}
		if !t.fresh() {
			continue
		}
		if other, ok := starts[t.Start]; ok {
			e.add(BadTimestamp, "%s and %s both started at %d", Name(other), Name(i), t.Start)
		}
		starts[t.Start] = i
	}
}

// checkRealTime checks that a transaction starts after those that ended before it began, and
// sees their commits. A commit timestamp that a store has calculated may equal that start.
// Equal real times order only the transactions of one client.
func (e *exact) checkRealTime() {
	counts := func(t *Txn) bool { return t.Outcome != Unknown && t.fresh() }
	next := func(i int) uint64 { return max(e.h[i].Start+1, e.h[i].Commit) } // the least start of a successor
	ended := e.h.byEnd(counts)
	greatest := slices.Clone(ended) // the transaction with the greatest timestamp in each prefix of ended
	for n := 1; n < len(greatest); n++ {
		if next(greatest[n-1]) > next(greatest[n]) {
			greatest[n] = greatest[n-1]
		}
	}
	for i, before := range e.h.predecessors(counts) {
		t := &e.h[i]
		n := e.h.endedBefore(ended, i)
		if n > 0 && (before < 0 || next(greatest[n-1]) > next(before)) {
			before = greatest[n-1]
		}
		if t.fresh() && before >= 0 && next(before) > t.Start {
			e.add(RealTime, "%s ended at %v, but %s began at %v and got the start %d", e.describe(before), e.h[before].Ended, Name(i), t.Began, t.Start)
		}
	}
}
