package loop

import "sync"

// Queue carries items from any goroutine to one loop, which takes them all at once. It has
// no limit, so a sender never waits for room.
type Queue[T any] struct {
	Signal

	mu     sync.Mutex
	items  []T
	closed bool
}

// NewQueue returns an empty Queue.
func NewQueue[T any]() Queue[T] { return Queue[T]{Signal: NewSignal()} }

// Push reports whether the item was queued. It fails only after Close.
func (q *Queue[T]) Push(item T) bool {
	q.mu.Lock()
	if q.closed {
		q.mu.Unlock()
		return false
	}
	q.items = append(q.items, item)
	first := len(q.items) == 1
	q.mu.Unlock()
	if first {
		q.Wake()
	}
	return true
}

// Take removes and returns all items. The queue reuses the memory of spare.
func (q *Queue[T]) Take(spare []T) []T {
	clear(spare)
	q.mu.Lock()
	defer q.mu.Unlock()
	items := q.items
	q.items = spare[:0]
	return items
}

// Close closes the queue and returns the remaining items.
func (q *Queue[T]) Close() []T {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	items := q.items
	q.items = nil
	return items
}
