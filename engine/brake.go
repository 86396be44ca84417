package engine

import (
	"sync/atomic"
	"time"
)

// Brake tells an engine's flushes and compactions when to pause between their steps. At full
// speed they take the processors and the disk for seconds, and requests queue up meanwhile.
//
// The brake is on only while writes arrive and the engine keeps up with them. It comes
// off by itself, so an engine whose Debt is not polled runs at full speed. The zero
// value is off.
type Brake struct {
	seq   atomic.Uint64
	until atomic.Pointer[time.Time]
}

// brakeHolds is how long one observation keeps the brake on: a few ticks of a store.
const brakeHolds = 500 * time.Millisecond

// Observe takes the engine's last sequence number, and whether its background work keeps up.
func (b *Brake) Observe(seq uint64, keepsUp bool) {
	if written := b.seq.Swap(seq) != seq; written && keepsUp {
		b.until.Store(new(time.Now().Add(brakeHolds)))
	} else {
		b.until.Store(nil)
	}
}

// On reports whether background work should pause between its steps.
func (b *Brake) On() bool {
	until := b.until.Load()
	return until != nil && time.Now().Before(*until)
}

// Duty limits one goroutine to a third of a processor, in slices too short for a request to
// notice. The zero value is ready to use.
type Duty struct{ resumed time.Time }

const dutySlice = time.Millisecond

// Step pauses if the caller has used up its slice.
func (d *Duty) Step() {
	if !d.resumed.IsZero() {
		if time.Since(d.resumed) < dutySlice {
			return
		}
		time.Sleep(2 * dutySlice)
	}
	d.resumed = time.Now()
}
