package intake

import (
	"context"
	"sync/atomic"

	"golang.org/x/sync/semaphore"
)

// Budget is a memory budget for requests. "Room" means bytes of such a budget.
type Budget struct {
	free *semaphore.Weighted
	size int64
	used atomic.Int64
}

func newBudget(size int64) *Budget {
	size = max(1, size)
	return &Budget{free: semaphore.NewWeighted(size), size: size}
}

// share returns the room that a request takes. A request larger than the budget takes all of it.
func (b *Budget) share(bytes int64) int64 { return min(bytes, b.size) }

// try takes room if it is free and no request waits for it.
func (b *Budget) try(bytes int64) bool {
	taken := b.free.TryAcquire(b.share(bytes))
	if taken {
		b.used.Add(bytes)
	}
	return taken
}

// wait waits for room and takes it. It reports false if ctx ends first.
func (b *Budget) wait(ctx context.Context, bytes int64) bool {
	taken := b.free.Acquire(ctx, b.share(bytes)) == nil
	if taken {
		b.used.Add(bytes)
	}
	return taken
}

// Give releases the room of a request.
func (b *Budget) Give(bytes int64) {
	b.used.Add(-bytes)
	b.free.Release(b.share(bytes))
}
