package stores

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/tests/sim"
)

// oracle is the scheduler's source of timestamps. Its clock drifts, and steps in both
// directions. Its timestamps only grow.
type oracle struct {
	clock     sim.Clock
	offset    time.Duration // the sum of the clock's steps
	last      uint64
	downUntil time.Duration // true time; the scheduler restarts

	wall func() time.Time // if not nil, it replaces clock and offset
}

func (o *oracle) next() uint64 {
	now := sim.Epoch.Add(o.clock.Now() + o.offset)
	if o.wall != nil {
		now = o.wall()
	}
	o.last = max(o.last+1, txn.Timestamp(now.UnixMilli(), 0))
	return o.last
}

// disturbScheduler steps the scheduler's clock, or takes the scheduler away, now and then.
func (t *transactions) disturbScheduler() {
	if t.options.schedulerGap == 0 {
		return
	}
	t.world.After(t.upTo(2*t.options.schedulerGap), func() {
		if t.cluster.resting {
			return
		}
		var step time.Duration
		switch t.rand.IntN(5) {
		case 0:
			step = t.upTo(time.Hour)
		case 1:
			step = t.upTo(5 * time.Second)
		case 2:
			step = -t.upTo(5 * time.Second) // no lock expires until the clock has caught up
		default:
			t.oracle.downUntil = t.world.Now() + t.upTo(3*time.Second)
			t.world.Sayf("the scheduler is down until %v", t.oracle.downUntil)
			t.collection.endTerm()
			t.world.At(t.oracle.downUntil, func() {
				if !t.cluster.resting {
					t.collection.beginTerm()
				}
			})
		}
		if step != 0 && t.oracle.wall == nil {
			t.oracle.offset += step
			t.world.Sayf("the scheduler's clock steps by %v", step)
			t.cluster.tally.Counts[sim.ClockSteps]++
		}
		t.disturbScheduler()
	})
}

// ask calls answer at the scheduler, between a task's request and the response. The response
// lingers for a while before it leaves.
func ask[T any](ctx context.Context, t *transactions, tasks *sim.Tasks, linger time.Duration, answer func() (T, error)) (T, error) {
	k := &call{tasks: tasks, done: tasks.NewEvent()}
	var result, none T
	t.carry(func() {
		err := errDeaf
		if t.world.Now() >= t.oracle.downUntil {
			result, err = answer()
		}
		respond := func() { t.carry(func() { k.end(nil, err) }) }
		if linger > 0 {
			t.travel(linger, respond)
		} else {
			respond()
		}
	})
	if err := t.wait(ctx, k); err != nil {
		return none, err
	}
	return result, nil
}

func (t *transactions) timestamp(ctx context.Context, tasks *sim.Tasks, linger time.Duration) (uint64, error) {
	return ask(ctx, t, tasks, linger, func() (uint64, error) { return t.oracle.next(), nil })
}
