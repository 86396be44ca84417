package bench

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
)

// maxRate limits --rate.
const maxRate = 100_000_000

// pace tells the workers of a run when to start their operations.
//
// With a rate, each operation is due at a fixed time, whatever happened to the earlier ones. Its
// latency counts from that time. Otherwise a stall would delay the operations that should show it.
type pace struct {
	begin, end time.Time
	rate       int64 // operations a second; 0 is as many as possible
	total      int64 // operations that are due before the end
	taken      atomic.Int64
}

func newPace(rate int64, length time.Duration) *pace {
	const second = int64(time.Second)
	now := time.Now()
	total := int64(length)/second*rate + (int64(length)%second*rate+second-1)/second
	return &pace{begin: now, end: now.Add(length), rate: rate, total: total}
}

// next waits until an operation is due, and returns that time. It returns false after the run.
func (p *pace) next(ctx context.Context) (due time.Time, ok bool) {
	now := time.Now()
	if ok = now.Before(p.end) && ctx.Err() == nil; !ok || p.rate == 0 {
		return now, ok
	}
	i := p.taken.Add(1) - 1
	if due = p.end; i < p.total {
		due = p.begin.Add(time.Duration(float64(i) / float64(p.rate) * float64(time.Second)))
	}
	if wait := due.Sub(now); wait > 0 {
		if env.Real().Sleep(ctx, wait) != nil {
			return due, false
		}
	}
	return due, i < p.total
}

// notStarted returns the number of operations that were due, but found no free worker before the end.
func (p *pace) notStarted() int64 { return max(0, p.total-p.taken.Load()) }
