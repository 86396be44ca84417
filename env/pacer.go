package env

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

// Clock is the part of Env that a Pacer needs.
type Clock interface {
	Now() time.Time
	Sleep(ctx context.Context, d time.Duration) error
}

// Pacer limits the bytes per second of all its callers together. After a pause it passes a tenth
// of a second's bytes at once. It is a rate.Limiter on a Clock, and safe for concurrent use.
type Pacer struct {
	clock   Clock
	limiter atomic.Pointer[rate.Limiter] // nil means no limit
}

// NewPacer returns a Pacer. A rate of 0 means no limit.
func NewPacer(clock Clock, bytesPerSecond int64) *Pacer {
	p := &Pacer{clock: clock}
	p.SetRate(bytesPerSecond)
	return p
}

// SetRate changes the rate, also for the remaining bytes of callers that wait.
func (p *Pacer) SetRate(bytesPerSecond int64) {
	var l *rate.Limiter
	if bytesPerSecond > 0 {
		l = rate.NewLimiter(rate.Limit(bytesPerSecond), int(min(max(1, bytesPerSecond/10), math.MaxInt32)))
	}
	p.limiter.Store(l)
}

// Wait blocks until n bytes may pass. If ctx has ended, Wait returns its cause.
func (p *Pacer) Wait(ctx context.Context, n int) error {
	for l := p.limiter.Load(); l != nil && n > 0 && ctx.Err() == nil; l = p.limiter.Load() {
		now, part := p.clock.Now(), min(n, l.Burst()) // a Limiter rejects more than its burst
		if delay := l.ReserveN(now, part).DelayFrom(now); delay > 0 {
			_ = p.clock.Sleep(ctx, delay) // its error lacks the cause
		}
		n -= part
	}
	return context.Cause(ctx)
}
