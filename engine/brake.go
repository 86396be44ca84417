package engine

import (
	"sync/atomic"
	"time"
)

// Brake tells an engine's flushes and compactions how long to pause between their steps. At full
// speed they take the processors and the disk for seconds, and requests queue up meanwhile.
//
// The brake is on only while writes arrive. It eases as the engine's backlog grows, so background
// work settles at the lowest speed that keeps up. It comes off by itself, so an engine whose Debt
// is not polled runs at full speed. The zero value is off.
type Brake struct {
	seq     atomic.Uint64
	setting atomic.Pointer[brakeSetting]
}

type brakeSetting struct {
	force float64
	until time.Time
}

// brakeHolds is how long one observation keeps the brake on: a few ticks of a store.
const brakeHolds = 500 * time.Millisecond

// Observe takes the engine's last sequence number and the [Slack] of its background work.
func (b *Brake) Observe(seq uint64, slack float64) {
	if b.seq.Swap(seq) == seq {
		slack = 0
	}
	b.setting.Store(&brakeSetting{slack, time.Now().Add(brakeHolds)})
}

// Force returns the part of its longest pause that background work should take, from 0 to 1.
func (b *Brake) Force() float64 {
	if s := b.setting.Load(); s != nil && time.Now().Before(s.until) {
		return s.force
	}
	return 0
}

// Slack returns 1 for a backlog up to usual, and falls evenly to 0 at urgent.
func Slack(backlog, usual, urgent float64) float64 {
	return min(max((urgent-backlog)/(urgent-usual), 0), 1)
}

// Duty limits one goroutine to a part of a processor, in slices too short for a request to
// notice. The zero value is ready to use.
type Duty struct{ resumed time.Time }

const dutySlice = time.Millisecond

// Step pauses for rest slices if the caller has used up its slice.
func (d *Duty) Step(rest float64) {
	if !d.resumed.IsZero() {
		if time.Since(d.resumed) < dutySlice {
			return
		}
		time.Sleep(time.Duration(rest * float64(dutySlice)))
	}
	d.resumed = time.Now()
}
