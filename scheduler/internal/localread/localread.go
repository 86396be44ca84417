// Package localread marks the reads of the scheduler's database that need no quorum.
package localread

import (
	"context"
	"sync/atomic"
)

type key struct{}

// Begin returns a context whose reads go to the member's own copy, until end is called. The caller
// must know that this copy has all writes that matter to it. The context may be kept after the end.
func Begin(ctx context.Context) (_ context.Context, end func()) {
	ended := new(atomic.Bool)
	return context.WithValue(ctx, key{}, ended), func() { ended.Store(true) }
}

// Allowed reports whether a read with this context may go to the member's own copy.
func Allowed(ctx context.Context) bool {
	ended, ok := ctx.Value(key{}).(*atomic.Bool)
	return ok && !ended.Load()
}
