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
}

func (o *oracle) next() uint64 {
	o.last = max(o.last+1, txn.Timestamp(sim.Epoch.Add(o.clock.Now()+o.offset).UnixMilli(), 0))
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
		}
		if step != 0 {
			t.oracle.offset += step
			t.world.Sayf("the scheduler's clock steps by %v", step)
			t.cluster.tally.Counts[sim.ClockSteps]++
		}
		t.disturbScheduler()
	})
}

// askScheduler calls answer at the scheduler, between a task's request and the response.
func (t *transactions) askScheduler(ctx context.Context, tasks *sim.Tasks, answer func() error) error {
	k := &call{tasks: tasks, done: tasks.NewEvent()}
	t.carry(func() {
		err := errDeaf
		if t.world.Now() >= t.oracle.downUntil {
			err = answer()
		}
		t.carry(func() { k.end(nil, err) })
	})
	return t.wait(ctx, k)
}

func (t *transactions) timestamp(ctx context.Context, tasks *sim.Tasks) (uint64, error) {
	var now uint64
	if err := t.askScheduler(ctx, tasks, func() error { now = t.oracle.next(); return nil }); err != nil {
		return 0, err
	}
	return now, nil
}
