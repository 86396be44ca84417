package worker

import "time"

// Throttle computes how fast a store may admit writes, so that its engine never has to stop
// them. It depends only on its observations.
//
// From throttleFrom on, the limit falls as the engine's debt grows: from 1.5 times the
// recent rate to almost nothing at a debt of 1. So the debt settles where the store admits
// as much as the engine can flush and compact.
type Throttle struct {
	usual float64 // bytes a second, lately
}

const (
	throttleFrom    = 0.5
	throttleMost    = 1.5
	throttleLeast   = 0.02
	throttleIdle    = 1 << 20 // bytes a second that count as usual in a store that was idle
	throttleRises   = time.Second
	throttleForgets = 5 * time.Second
)

// Observe takes the engine's debt, and how many bytes the store admitted in the interval
// that ends. It returns how many bytes a second it may admit from now on; 0 is no limit.
func (t *Throttle) Observe(debt float64, admitted int64, interval time.Duration) float64 {
	rate, memory := float64(admitted)/interval.Seconds(), throttleForgets
	if rate > t.usual {
		memory = throttleRises
	}
	t.usual += (rate - t.usual) * min(1, interval.Seconds()/memory.Seconds())
	if debt < throttleFrom {
		return 0
	}
	left := (1 - debt) / (1 - throttleFrom)
	return max(t.usual, throttleIdle) * max(throttleLeast, throttleMost*left*left)
}
