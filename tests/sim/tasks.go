package sim

import (
	"time"

	"github.com/flotillakv/flotilla/env"
)

// Tasks runs sequential code in the world: it is the [env.Env] of one process. The tasks are
// coroutines, and the world's events may come between any two of their waits.
type Tasks struct {
	*env.Coroutines

	// Paused reports whether the process stands still. Its owner calls Wake when it goes on.
	Paused func() bool

	// Stepped is called after tasks have run.
	Stepped func()

	// TimeOfDay converts a reading of the clock to the time that tasks see. The difference of two
	// results must be that of the readings.
	TimeOfDay func(time.Duration) time.Time

	world *World
	clock *Clock
	due   bool          // a step is planned
	alarm time.Duration // the true time of the earliest planned wake-up; 0 if there is none
	ended bool
}

// Epoch is the time of day at which a clock shows 0.
var Epoch = time.Unix(1_700_000_000, 0)

// NewTasks returns a process without tasks that reads the given clock.
func NewTasks(w *World, clock *Clock, seed uint64) *Tasks {
	return &Tasks{Coroutines: env.NewCoroutines(Epoch.Add(clock.Now()), seed),
		Paused: func() bool { return false }, Stepped: func() {}, TimeOfDay: Epoch.Add, world: w, clock: clock}
}

// Start runs f as a task, for a caller that is not one.
func (t *Tasks) Start(f func()) {
	t.Go(f)
	t.Wake()
}

// Wake lets the tasks go on whose events have happened.
func (t *Tasks) Wake() {
	if !t.due && !t.ended {
		t.due = true
		t.world.After(between(t.Rand(), 0, 50*time.Microsecond), t.step)
	}
}

// End ends all tasks where they wait. REQUIRES: the caller is not one of them.
func (t *Tasks) End() {
	t.ended = true
	t.Close()
}

func (t *Tasks) step() {
	t.due = false
	if t.ended || t.Paused() {
		return
	}
	t.SetNow(t.TimeOfDay(t.clock.Now()))
	ran := false
	for t.Step() {
		if ran = true; t.Rand().IntN(8) == 0 { // the other tasks come later
			t.Wake()
			break
		}
	}
	if ran {
		t.Stepped()
	}
	next, sleeps := t.NextWake()
	if at := t.clock.True(next.Sub(t.TimeOfDay(0))); sleeps && (t.alarm <= t.world.now || at < t.alarm) {
		t.alarm = at
		t.world.At(at, t.Wake)
	}
}
