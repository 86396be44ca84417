package tasks

import (
	"context"
	"sync"

	"github.com/flotillakv/flotilla/env"
)

// Batch serves a list of items in concurrent groups. All exported fields must be set.
type Batch struct {
	Env     env.Env
	Len     int
	Workers int                                                             // the limit of concurrent groups
	Cut     func(from int) (to int)                                         // returns the end of a group
	Serve   func(ctx context.Context, from, to int) (served int, err error) // is called again for the rest
	Prefer  func(error) bool                                                // selects the errors that replace an earlier one

	done env.Event // nil without a second worker

	mu      sync.Mutex
	next    int // the first item of the next group
	workers int
	err     error
}

// Run returns when all groups have ended. No group starts after a failure. The caller is the first
// worker, and often the only one.
func (b *Batch) Run(ctx context.Context) error {
	b.workers = 1
	b.work(ctx)
	if b.done != nil {
		_ = b.done.Wait(context.Background()) // the workers end with ctx
	}
	return b.err
}

func (b *Batch) work(ctx context.Context) {
	for from, to := b.take(ctx); from < to; from, to = b.take(ctx) {
		for from < to {
			served, err := b.Serve(ctx, from, to)
			if b.failed(err) {
				break
			}
			from += served
		}
	}
}

// take returns the next group, and starts another worker if more groups follow. An empty
// group ends the calling worker.
func (b *Batch) take(ctx context.Context) (from, to int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.err != nil || b.next == b.Len {
		if b.workers--; b.workers == 0 && b.done != nil {
			b.done.Wake()
		}
		return 0, 0
	}
	from, b.next = b.next, b.Cut(b.next)
	if b.next < b.Len && b.workers < b.Workers {
		if b.workers++; b.done == nil {
			b.done = env.NewEvent(b.Env)
		}
		b.Env.Go(func() { b.work(ctx) })
	}
	return from, b.next
}

// failed records err, and reports whether any request has failed.
func (b *Batch) failed(err error) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.err == nil || !b.Prefer(b.err) && b.Prefer(err) {
		b.err = err
	}
	return b.err != nil
}
