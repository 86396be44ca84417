package expiry

import "bytes"

// span is the keys from first to last, both included. The bytes of its bounds never change.
type span struct {
	first, last []byte
	due         uint64 // when to look at it
	keys        int    // an estimate, which includes keys without a deadline
	postponed   int    // how often it was due on a follower
	position    int    // in the spanHeap
}

// spanBytes is the memory of a span without its keys, with its share of the tree and the heap.
const spanBytes = 112

func (s *span) size() int { return spanBytes + len(s.first) + len(s.last) }

// absorb makes s cover another span, and all keys between the two.
func (s *span) absorb(other *span) {
	if bytes.Compare(other.first, s.first) < 0 {
		s.first = other.first
	}
	if bytes.Compare(other.last, s.last) > 0 {
		s.last = other.last
	}
	s.due = min(s.due, other.due)
	s.keys += other.keys
	s.postponed = max(s.postponed, other.postponed)
}

// spanHeap implements heap.Interface. The earliest span is first.
type spanHeap []*span

func (h *spanHeap) Len() int           { return len(*h) }
func (h *spanHeap) Less(i, j int) bool { return (*h)[i].due < (*h)[j].due }

func (h *spanHeap) Swap(i, j int) {
	all := *h
	all[i], all[j] = all[j], all[i]
	all[i].position, all[j].position = i, j
}

func (h *spanHeap) Push(s any) {
	s.(*span).position = len(*h)
	*h = append(*h, s.(*span))
}

func (h *spanHeap) Pop() any {
	last := len(*h) - 1
	s := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return s
}
