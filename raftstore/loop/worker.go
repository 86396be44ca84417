package loop

import (
	"context"
	"sync"
)

// Worker processes queued items one at a time, or concurrently if several goroutines call
// Run. Step and Run must not be used together.
type Worker[T any] struct {
	limit   int
	do      func(context.Context, T)
	discard func(T) // receives the items that Close drops; may be nil

	mu     sync.Mutex
	items  []T
	closed bool
	wake   Signal
}

// NewWorker returns a worker whose queue holds up to limit items.
func NewWorker[T any](limit int, do func(context.Context, T)) *Worker[T] {
	return &Worker[T]{limit: limit, do: do, wake: NewSignal()}
}

// NewDiscardingWorker is NewWorker for items that hold resources: Close calls discard for
// each item that it drops.
func NewDiscardingWorker[T any](limit int, do func(context.Context, T), discard func(T)) *Worker[T] {
	w := NewWorker(limit, do)
	w.discard = discard
	return w
}

// Offer reports whether the item was queued. It fails if the queue is full or closed.
func (w *Worker[T]) Offer(item T) bool {
	w.mu.Lock()
	taken := !w.closed && len(w.items) < w.limit
	if taken {
		w.items = append(w.items, item)
	}
	w.mu.Unlock()
	if taken {
		w.wake.Wake()
	}
	return taken
}

// Step processes the oldest item and reports whether there was one.
func (w *Worker[T]) Step(ctx context.Context) bool {
	w.mu.Lock()
	if len(w.items) == 0 {
		w.items = nil
		w.mu.Unlock()
		return false
	}
	item := w.items[0]
	var none T
	w.items[0] = none
	w.items = w.items[1:]
	more := len(w.items) > 0
	w.mu.Unlock()
	if more { // wake another goroutine in Run
		w.wake.Wake()
	}
	w.do(ctx, item)
	return true
}

// Run processes items until ctx ends, and then closes the worker.
func (w *Worker[T]) Run(ctx context.Context) {
	defer w.Close()
	for ctx.Err() == nil {
		if w.Step(ctx) {
			continue
		}
		select {
		case <-w.wake:
		case <-ctx.Done():
		}
	}
}

// Close drops the queued items and rejects later ones.
func (w *Worker[T]) Close() {
	w.mu.Lock()
	dropped := w.items
	w.items, w.closed = nil, true
	w.mu.Unlock()
	if w.discard != nil {
		for _, item := range dropped {
			w.discard(item)
		}
	}
}
