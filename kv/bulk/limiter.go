package bulk

import (
	"context"
	"time"

	"golang.org/x/time/rate"

	"github.com/flotillakv/flotilla/env"
)

// Limiter limits the bytes per second of all goroutines that share it. A nil Limiter has no limit.
type Limiter struct{ bucket *rate.Limiter }

// NewLimiter returns a limiter, or nil if bytesPerSecond is not positive.
func NewLimiter(bytesPerSecond int64) *Limiter {
	if bytesPerSecond <= 0 {
		return nil
	}
	burst := min(max(bytesPerSecond/50, 1), 1<<30) // it makes up for a late timer
	return &Limiter{rate.NewLimiter(rate.Limit(bytesPerSecond), int(burst))}
}

// Wait waits until n more bytes are within the limit.
func (l *Limiter) Wait(ctx context.Context, n int) error {
	if l == nil {
		return ctx.Err()
	}
	for ; n > 0; n -= l.bucket.Burst() {
		// WaitN would fail early if the wait ends after the deadline, with an error of its own.
		if delay := l.bucket.ReserveN(time.Now(), min(n, l.bucket.Burst())).Delay(); delay > 0 {
			if err := env.Real().Sleep(ctx, delay); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}
