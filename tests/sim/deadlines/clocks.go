package deadlines

import (
	"fmt"
	"reflect"
	"time"

	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/sim"
)

const (
	// maxSkew is how far a wall clock that has not jumped may be from the true time.
	maxSkew = 5 * time.Millisecond

	// Most jumps are at most shortJump, and none lasts longer than that.
	shortJump = 3 * time.Second
	longJump  = time.Hour
)

// clocks are the wall clocks of a run. The monotonic clocks are the kernel's, which drift but never jump.
type clocks struct {
	scheduler *wallClock
	stores    []*wallClock // in the order of the machines
	clients   []*wallClock

	jumps   []*jump       // the oldest first
	skipped time.Duration // true time that has passed without events
}

type wallClock struct {
	name string
	skew time.Duration
	jump time.Duration
}

// jump is a period in which a clock is wrong.
type jump struct {
	by      time.Duration
	ofStore bool
	ended   time.Time // zero while it lasts
}

func (r *Run) startClocks() {
	r.clocks.scheduler = r.newClock("the scheduler")
	for _, m := range r.Machines {
		r.clocks.stores = append(r.clocks.stores, r.newClock(fmt.Sprintf("machine %d", m.ID)))
	}
	if r.options.jumpGap > 0 {
		r.planJump()
	}
}

func (r *Run) newClock(name string) *wallClock {
	return &wallClock{name: name, skew: r.upTo(2*maxSkew) - maxSkew}
}

// Now returns the true time of day.
func (r *Run) Now() time.Time { return sim.Epoch.Add(r.World.Now() + r.clocks.skipped) }

func (r *Run) read(c *wallClock) time.Time { return r.Now().Add(c.skew + c.jump) }

// SchedulerTime returns what the scheduler's wall clock shows.
func (r *Run) SchedulerTime() time.Time { return r.read(r.clocks.scheduler) }

// AddClient gives a process that has no tasks yet a wall clock.
func (r *Run) AddClient(tasks *sim.Tasks) {
	c := r.newClock(fmt.Sprintf("client %d", len(r.clocks.clients)))
	r.clocks.clients = append(r.clocks.clients, c)
	r.connect(tasks, c)
}

func (r *Run) connect(tasks *sim.Tasks, c *wallClock) {
	tasks.TimeOfDay = func(monotonic time.Duration) time.Time { return withMonotonic(r.read(c), monotonic) }
}

// PassAllDeadlines moves the true time, and with it all wall clocks, beyond every deadline and lock.
func (r *Run) PassAllDeadlines() { r.clocks.skipped += 2 * (longTTL + longJump) }

// timestampsAhead reports whether timestamps stand still, because the scheduler's clock has been
// ahead. That clock counts as wrong until the true time has caught up, and no lock expires meanwhile.
func (r *Run) timestampsAhead() bool {
	return kv.Timestamp(r.LastTimestamp()).Time().After(r.Now().Add(maxSkew))
}

func (r *Run) planJump() {
	r.World.After(r.upTo(2*r.options.jumpGap), func() {
		switch {
		case r.Resting():
		case r.timestampsAhead():
			r.planJump()
		default:
			r.jump()
		}
	})
}

func (r *Run) jump() {
	j := &jump{by: r.upTo(pick(r.Rand, shortJump, shortJump, shortJump, longJump))}
	if r.Rand.IntN(2) == 0 {
		j.by = -j.by
	}

	c := pick(r.Rand, r.clocks.scheduler, pick(r.Rand, r.clocks.clients...))
	if leader := r.Leader(r.Rand.Uint64()); leader != 0 && r.Rand.IntN(2) == 0 {
		c, j.ofStore = r.clocks.stores[leader-1], true
	}

	c.jump = j.by
	r.clocks.jumps = append(r.clocks.jumps, j)
	r.count(sim.ClockSteps)
	r.World.Sayf("the wall clock of %s jumps by %v", c.name, j.by)

	r.World.After(r.upTo(shortJump), func() {
		c.jump, j.ended = 0, r.Now()
		r.World.Sayf("the wall clock of %s is right again", c.name)
		r.planJump()
	})
}

// jumpsSince returns the jumps that had not ended before a time.
func (r *Run) jumpsSince(t time.Time) []*jump {
	jumps := r.clocks.jumps
	for len(jumps) > 0 && !jumps[0].ended.IsZero() && jumps[0].ended.Before(t) {
		jumps = jumps[1:]
	}
	return jumps
}

var (
	anyReading        = time.Now()
	monotonicField, _ = reflect.TypeFor[time.Time]().FieldByName("ext")
)

// withMonotonic returns a time with two readings, as time.Now does, so that a jump of the wall clock
// changes no measured duration. Package time has no function for that. TestWithMonotonic fails if its
// representation changes.
func withMonotonic(wall time.Time, monotonic time.Duration) time.Time {
	t := anyReading.Add(wall.Sub(anyReading))
	field := reflect.ValueOf(&t).Elem().FieldByIndex(monotonicField.Index)
	*(*time.Duration)(field.Addr().UnsafePointer()) = monotonic
	return t
}
