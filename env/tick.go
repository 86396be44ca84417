package env

import (
	"context"
	"time"
)

// UntilTick returns the time until the clock is at the next multiple of an interval. That is never
// longer than the interval.
func UntilTick(e Env, interval time.Duration) time.Duration {
	return interval - time.Duration(e.Now().UnixNano())%interval
}

// NextTick returns a channel that receives after [UntilTick] of the real clock.
func NextTick(interval time.Duration) <-chan time.Time {
	return time.After(UntilTick(Real(), interval))
}

// AwaitTick sleeps for [UntilTick]. Loops that use it wake up at the same moments. Waking an idle
// process costs more CPU than the work of most of its loops.
func AwaitTick(ctx context.Context, e Env, interval time.Duration) error {
	return e.Sleep(ctx, UntilTick(e, interval))
}
