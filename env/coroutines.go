package env

import (
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"time"
)

// Coroutines is a world for simulations. One task runs at a time, until it waits or
// sleeps; the seed draws which one goes on. The clock moves only when no task can run. So
// the same seed gives the same run, as long as no context ends by the real clock.
//
// A task may hold a sync.Mutex only while it runs. Nothing here is safe for use by several
// goroutines; callbacks from outside, such as an event's Wake, come between two steps.
type Coroutines struct {
	now     time.Time
	rand    *rand.Rand
	choice  *rand.Rand   // picks the next task, independently of the tasks' use of rand
	tasks   []*coroutine // that have not ended, the oldest first
	running *coroutine   // nil between two steps
}

var _ Env = (*Coroutines)(nil)

// coroutine is a task. Between two steps it waits until ready reports true.
type coroutine struct {
	next   func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
	ready  func() bool
	ctx    context.Context // ends the wait, too; nil before the task has begun
	until  time.Time       // of a sleep; zero when it does not sleep
	from   uintptr         // where it waits
	ending bool            // Close ends it
}

// NewCoroutines returns a world at a time of day.
func NewCoroutines(now time.Time, seed uint64) *Coroutines {
	return &Coroutines{now: now, rand: rand.New(rand.NewPCG(seed, 1)), choice: rand.New(rand.NewPCG(seed, 2))}
}

// Now implements Env.
func (w *Coroutines) Now() time.Time { return w.now }

// Rand implements Env.
func (w *Coroutines) Rand() *rand.Rand { return w.rand }

// Go implements Env. The task begins in a later step.
func (w *Coroutines) Go(f func()) {
	t := &coroutine{}
	t.next, t.stop = iter.Pull(func(yield func(struct{}) bool) {
		t.yield = yield
		defer func() {
			if why := recover(); why != nil && why != errEnded {
				panic(why)
			}
		}()
		f()
	})
	w.tasks = append(w.tasks, t)
}

// errEnded unwinds a task that Close ends.
var errEnded any = new(int)

// Sleep implements Env.
func (w *Coroutines) Sleep(ctx context.Context, d time.Duration) error {
	if err := ctx.Err(); err != nil || d <= 0 {
		return err
	}
	until := w.now.Add(d)
	w.wait(ctx, until, func() bool { return !w.now.Before(until) })
	if w.now.Before(until) {
		return ctx.Err()
	}
	return nil
}

// NewEvent returns an event for tasks of this world.
func (w *Coroutines) NewEvent() Event { return &coroutineEvent{world: w} }

type coroutineEvent struct {
	world    *Coroutines
	happened bool
}

func (e *coroutineEvent) Wake() { e.happened = true }

func (e *coroutineEvent) Wait(ctx context.Context) error {
	if e.world.running != nil || !e.happened {
		e.world.wait(ctx, time.Time{}, func() bool { return e.happened })
	}
	if e.happened {
		return nil
	}
	return ctx.Err()
}

// wait lets others run until ready reports true or ctx ends. Even if that is so already,
// others may come first.
func (w *Coroutines) wait(ctx context.Context, until time.Time, ready func() bool) {
	t := w.running
	if t == nil {
		panic("env: only a task of Coroutines can wait")
	}
	var from [1]uintptr
	runtime.Callers(3, from[:])
	t.ctx, t.until, t.ready, t.from = ctx, until, ready, from[0]
	if t.ending || !t.yield(struct{}{}) {
		panic(errEnded)
	}
}

func (t *coroutine) canRun() bool { return t.ctx == nil || t.ready() || t.ctx.Err() != nil }

// Step lets one task run until it waits, and reports whether there was one that could.
func (w *Coroutines) Step() bool {
	var able []*coroutine
	for _, t := range w.tasks {
		if t.canRun() {
			able = append(able, t)
		}
	}
	if len(able) == 0 {
		return false
	}
	t := able[w.choice.IntN(len(able))]
	w.run(t, func() {
		if _, waits := t.next(); !waits {
			w.forget(t)
		}
	})
	return true
}

func (w *Coroutines) run(t *coroutine, f func()) {
	if w.running != nil {
		panic("env: a task of Coroutines cannot let others run except by waiting")
	}
	w.running = t
	defer func() { w.running = nil }()
	f()
}

func (w *Coroutines) forget(t *coroutine) {
	w.tasks = slices.DeleteFunc(w.tasks, func(other *coroutine) bool { return other == t })
}

// Len returns the number of tasks that have not ended.
func (w *Coroutines) Len() int { return len(w.tasks) }

// NextWake returns when the next sleeping task wakes; ok is false when none sleeps.
func (w *Coroutines) NextWake() (at time.Time, ok bool) {
	for _, t := range w.tasks {
		if !t.until.IsZero() && (!ok || t.until.Before(at)) {
			at, ok = t.until, true
		}
	}
	return at, ok
}

// SetNow moves the clock forward.
func (w *Coroutines) SetNow(now time.Time) { w.now = now }

// Run runs f as a task, and all others beside it, until f has returned. When no task can
// run it moves the clock to the next one that wakes. Its error is a Deadlock.
func (w *Coroutines) Run(f func()) error {
	ended := false
	w.Go(func() {
		f()
		ended = true
	})
	for !ended {
		if w.Step() {
			continue
		}
		next, ok := w.NextWake()
		if !ok {
			return w.deadlock()
		}
		w.SetNow(next)
	}
	return nil
}

// Close ends all tasks where they wait. Their deferred calls run.
func (w *Coroutines) Close() {
	for len(w.tasks) > 0 {
		t := w.tasks[0]
		w.forget(t)
		t.ending = true
		w.run(t, t.stop)
	}
}

// Deadlock means that tasks wait and that nothing can wake them.
type Deadlock struct {
	Waits []string // where each of them waits
}

func (d *Deadlock) Error() string {
	return fmt.Sprintf("deadlock: %d tasks wait: %s", len(d.Waits), strings.Join(d.Waits, ", "))
}

func (w *Coroutines) deadlock() error {
	d := &Deadlock{}
	for _, t := range w.tasks {
		at, _ := runtime.CallersFrames([]uintptr{t.from}).Next()
		d.Waits = append(d.Waits, fmt.Sprintf("%s:%d", at.Function, at.Line))
	}
	return d
}
