// Package backoff repeats what has failed. [Retry] is the loop, and [Backoff] computes growing
// pauses for a server that has its own loop.
//
// The clients have their own back-off, which also depends on the kind of error.
package backoff

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/env"
)

// Backoff is a pause that doubles from First up to Max. It is not safe for concurrent use.
type Backoff struct {
	First, Max time.Duration

	last time.Duration // 0 before the first pause
}

// Sleep waits for a random time between half of the next pause and all of it, so that servers that
// failed together do not retry together. It returns the context's error if that ends first.
func (b *Backoff) Sleep(ctx context.Context, e env.Env) error {
	half := b.Next() / 2
	jitter := time.Duration(e.Rand().Int64N(int64(half) + 1))
	return e.Sleep(ctx, half+jitter)
}

// Next returns the next pause without jitter, for a caller that waits by itself.
func (b *Backoff) Next() time.Duration {
	b.last = Double(b.last, b.First, b.Max)
	return b.last
}

// Reset makes First the next pause.
func (b *Backoff) Reset() { b.last = 0 }

// Double returns the pause that follows last, for a caller that keeps the pause in its own state.
// The pause that follows 0 is first. No pause exceeds limit.
func Double(last, first, limit time.Duration) time.Duration {
	return min(max(2*last, first), limit)
}
