package loop

import (
	"context"
	"runtime"
	"time"
)

// Loop is the work of one goroutine.
type Loop interface {
	// Step does the pending work and reports whether there was any.
	Step() bool
	// Woken returns the channel that announces new work.
	Woken() <-chan struct{}
	// Stop answers all pending requests. Afterwards the loop accepts none.
	Stop()
}

// Signal wakes a loop. Wake-ups that the loop has not yet seen merge into one.
type Signal chan struct{}

// NewSignal returns a Signal without a pending wake-up.
func NewSignal() Signal { return make(Signal, 1) }

// Wake wakes the loop. It never blocks.
func (s Signal) Wake() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Woken implements that method of Loop.
func (s Signal) Woken() <-chan struct{} { return s }

// Run steps l until ctx ends, and then stops it. After a wake-up it yields to runnable
// goroutines, so that their items join the step. On an idle machine that takes no time.
func Run(ctx context.Context, l Loop) {
	defer l.Stop()
	var c yieldPolicy
	for ctx.Err() == nil {
		if l.Step() {
			continue
		}
		select {
		case <-l.Woken():
			if began := time.Now(); c.isDue(began) {
				runtime.Gosched()
				c.took(began, time.Since(began))
			}
		case <-ctx.Done():
		}
	}
}

// yieldPolicy decides whether a loop yields. A goroutine that computes, for a large scan or
// a compaction, keeps a processor for 10 ms. After such a wait the loop does not yield for
// a while.
type yieldPolicy struct{ paused time.Time }

func (c *yieldPolicy) isDue(now time.Time) bool { return !now.Before(c.paused) }

func (c *yieldPolicy) took(began time.Time, wait time.Duration) {
	if wait > 5*time.Millisecond {
		c.paused = began.Add(100 * wait) // so that it waits for a hundredth of the time at most
	}
}
