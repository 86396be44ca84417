package feed

import (
	"cmp"
	"math"
	"slices"
)

// queue holds the buffered changes of one span. ChangeBuffer.mu guards it. A change is pending
// until its commit time is resolved. A pass then takes it, and it is unsent until it enters a
// response.
//
// Apply may drop a queue at any moment, but only the watch activates one. A watch that finds its
// queue active therefore knows that no change was lost since it activated it (invariant 3).
type queue struct {
	active      bool // an inactive queue is empty, and stays so
	lockRemoved bool // a lock has gone without an outcome, perhaps by a range deletion

	pending   []*change // in the order of apply
	minCommit uint64    // of pending, or 0

	unsent       []*change // in the order of the pass; immutable, so the pass reads it without the lock
	unsentOffset int64     // the smallest offset among the changes with which the pass began
}

func (q *queue) add(c *change) {
	if len(q.pending) == 0 || c.commit < q.minCommit {
		q.minCommit = c.commit
	}
	q.pending = append(q.pending, c)
}

// oldestOffset returns a lower bound of the offsets of the changes that the queue keeps alive.
func (q *queue) oldestOffset() int64 {
	offset := int64(math.MaxInt64)
	if len(q.unsent) > 0 {
		offset = q.unsentOffset
	}
	if len(q.pending) > 0 {
		offset = min(offset, q.pending[0].offset)
	}
	return offset
}

// within returns a copy of the queue with only the keys of a span.
func (q *queue) within(s *span) queue {
	result := queue{active: q.active, lockRemoved: q.lockRemoved, unsentOffset: q.unsentOffset}
	for _, c := range q.pending {
		if s.contains(c.key) {
			result.add(c)
		}
	}
	for _, c := range q.unsent {
		if s.contains(c.key) {
			result.unsent = append(result.unsent, c)
		}
	}
	return result
}

// merge adds the pending changes of another queue. If either has lost changes, so has the result.
func (q *queue) merge(other *queue) {
	if !q.active || !other.active {
		*q = queue{}
		return
	}

	q.lockRemoved = q.lockRemoved || other.lockRemoved
	for _, c := range other.pending {
		q.add(c)
	}
	slices.SortFunc(q.pending, func(a, b *change) int { return cmp.Compare(a.offset, b.offset) })
}

// dropQueue deactivates a span's queue, and wakes the watch so that it begins to catch up.
// REQUIRES: ChangeBuffer.mu is held.
func (s *span) dropQueue() {
	if s.queue.active {
		s.queue = queue{}
		s.watch.wake()
	}
}

// setActive starts or stops buffering for a span, and returns the previous state.
func (b *ChangeBuffer) setActive(s *span, active bool) (wasActive bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	wasActive = s.queue.active
	if wasActive != active {
		s.queue = queue{active: active}
	}
	return wasActive
}

// takeLockRemoved returns and clears queue.lockRemoved.
func (b *ChangeBuffer) takeLockRemoved(s *span) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	removed := s.queue.lockRemoved
	s.queue.lockRemoved = false
	return removed
}

// takeResolved removes the pending changes up to a time, and returns those that the client needs,
// in the order of apply. nextCommit is the smallest commit time that remains, or 0.
func (b *ChangeBuffer) takeResolved(s *span, upTo uint64) (taken []*change, nextCommit uint64, active bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	q := &s.queue
	if q.minCommit > upTo {
		return nil, q.minCommit, q.active
	}

	// The result reuses the array, and the remaining changes move to a new one.
	all := q.pending
	q.pending, q.minCommit = nil, 0
	taken = all[:0]
	for _, c := range all {
		switch {
		case c.commit > upTo:
			q.add(c)
		case c.commit > s.checkpoint || s.watch.Raw:
			taken = append(taken, c)
		default:
			// A scan has sent this version, or it precedes the watch.
		}
	}
	clear(all[len(taken):])

	if len(taken) > 0 {
		q.unsentOffset = taken[0].offset
	}
	return taken, q.minCommit, q.active
}

// setUnsent stores the changes that a pass has still to send. They stay in the queue between pages,
// so that evict can free them while the client does not read.
func (b *ChangeBuffer) setUnsent(s *span, changes []*change) {
	b.mu.Lock()
	defer b.mu.Unlock()

	s.queue.unsent = nil
	if s.queue.active && len(changes) > 0 {
		s.queue.unsent = changes
	}
}

// unsent returns what setUnsent has stored, unless the queue was dropped meanwhile.
func (b *ChangeBuffer) unsent(s *span) (changes []*change, active bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	return s.queue.unsent, s.queue.active
}
