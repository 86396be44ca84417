package loop

import (
	"context"
	"sync"
)

// Worker does one item after another; several at a time when Run is called by
// several goroutines. Step and Run must not be used together.
type Worker[T any] struct {
	limit   int
	do      func(context.Context, T)
	discard func(T) // told of what is dropped when the worker closes; may be nil

	mu     sync.Mutex
	items  []T
	closed bool
	wake   Signal
}

// NewWorker is a worker whose queue holds up to limit items.
func NewWorker[T any](limit int, do func(context.Context, T)) *Worker[T] {
	return &Worker[T]{limit: limit, do: do, wake: NewSignal()}
}

// NewDiscardingWorker is NewWorker for items that must be given up in order: discard is told of
// those that are dropped when the worker closes.
func NewDiscardingWorker[T any](limit int, do func(context.Context, T), discard func(T)) *Worker[T] {
	w := NewWorker(limit, do)
	w.discard = discard
	return w
}

// Offer queues an item; false means that the queue is full, or closed, and the
// item dropped.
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

// Step does the oldest item; false means that there was none.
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
	if more { // for whoever runs beside
		w.wake.Wake()
	}
	w.do(ctx, item)
	return true
}

// Run works until ctx ends. What is queued then is dropped.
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

// Close drops what is queued and refuses what comes.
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
