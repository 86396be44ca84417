package loop

import "sync"

// Queue hands items from any goroutine to one loop: a slice under a mutex that
// the loop swaps out as a whole, and a wake-up. Nobody ever waits for room.
type Queue[T any] struct {
	Signal

	mu     sync.Mutex
	items  []T
	closed bool
}

func NewQueue[T any]() Queue[T] { return Queue[T]{Signal: NewSignal()} }

// Push adds an item; false means that the loop has ended.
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

// Take is everything queued; spare becomes the queue's next memory.
func (q *Queue[T]) Take(spare []T) []T {
	clear(spare)
	q.mu.Lock()
	defer q.mu.Unlock()
	items := q.items
	q.items = spare[:0]
	return items
}

// Close refuses what comes and returns what is left.
func (q *Queue[T]) Close() []T {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	items := q.items
	q.items = nil
	return items
}
