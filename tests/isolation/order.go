package isolation

import (
	"cmp"
	"slices"
	"sort"
)

// order returns the indexes of the transactions, sorted by a number.
func (h History) order(by func(*Txn) uint64) []int {
	order := make([]int, len(h))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(by(&h[a]), by(&h[b])) })
	return order
}

// byEnd returns the indexes of the transactions that count, in the order of their ends.
func (h History) byEnd(counts func(*Txn) bool) []int {
	return slices.DeleteFunc(h.order(func(t *Txn) uint64 { return uint64(t.Ended) }), func(i int) bool { return !counts(&h[i]) })
}

// endedBefore returns how many transactions of byEnd ended before transaction i began.
func (h History) endedBefore(byEnd []int, i int) int {
	return sort.Search(len(byEnd), func(n int) bool { return h[byEnd[n]].Ended >= h[i].Began })
}

// predecessors returns for each transaction the last one of its client that counts, if that
// one had ended, or else -1.
func (h History) predecessors(counts func(*Txn) bool) []int {
	before, last := make([]int, len(h)), map[int]int{}
	for i := range h {
		t := &h[i]
		before[i] = -1
		if p, ok := last[t.Client]; ok && h[p].Ended <= t.Began { // an outcome may be learned late
			before[i] = p
		}
		if counts(t) {
			last[t.Client] = i
		}
	}
	return before
}
