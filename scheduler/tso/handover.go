package tso

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/scheduler/storage"
)

// Release ends the allocation of timestamps, and lowers the durable bound to the present, so that the
// next term need not wait for it. kv must be guarded by the term's leader key, and still accept writes
// although the term has ended. A failure leaves the higher bound, which is safe.
func (o *Oracle) Release(ctx context.Context, kv storage.KV) error {
	o.mu.Lock()
	o.released = true
	bound := max(o.last.Physical+1, o.o.Env.Now().UnixMilli())
	o.mu.Unlock()

	if bound >= o.window.bound.Load() {
		return nil
	}
	// The write may arrive at any later time: this term allocates nothing more, and the guard rejects
	// the write once another term has begun.
	return storage.Replace(ctx, kv, storage.Put(storage.TimestampPath, storage.EncodeNumber(uint64(bound))))
}

// Delay returns how long a term must wait before it calls New, so that its first timestamps are not
// ahead of the clock. That is at most one window. If the bound is further ahead than a change of
// leader explains, a clock was wrong, and no short wait would help.
func Delay(bound, now time.Time, window time.Duration) time.Duration {
	ahead := bound.Sub(now)
	if ahead < 0 || ahead > 2*window {
		return 0
	}
	return min(ahead, window)
}
