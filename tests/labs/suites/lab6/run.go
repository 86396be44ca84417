package lab6

import (
	"context"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/sim"
)

// maxWaits ends a request that loops. One of a correct solution waits a few times.
const maxWaits = 500

// run is one run of a step of part 6b. Its requests are coroutines on virtual time, and the seed
// decides the order in which they continue.
type run struct {
	t     *judge.T
	world *env.Coroutines

	steps    Steps
	latches  *watchedLatches
	store    *store
	executor Executor

	requests []*request
	current  *request // the one that runs

	// With strict, a wrong use of latches fails the run at once. Otherwise the run continues, to
	// show what damage follows.
	strict bool
}

// newRun returns a run with the student's latches, and without an executor.
func newRun(t *judge.T, steps Steps) *run {
	solution, ok := steps.(Requests)
	if !ok {
		t.End(judge.Unwritten, judge.GapPanic+"6b.1: add the methods NewLatches and NewExecutor to your Steps; "+
			"copy lab6/latches.go and lab6/executor.go from a new starter")
	}
	r := &run{t: t, world: env.NewCoroutines(sim.Epoch, t.Seed()), steps: steps}
	t.Cleanup(r.world.Close)
	t.Timeline().Clock(r.now())
	r.latches = &watchedLatches{r, solution.NewLatches(func() Event { return event{r.world.NewEvent(), r} })}
	if r.latches.inner == nil {
		t.Fatal("NewLatches returned nil")
	}
	return r
}

// withExecutor adds an empty store and the student's executor.
func (r *run) withExecutor() *run {
	r.store = &store{run: r, keys: snapshot{}, outcomes: map[uint64]outcome{}}
	if r.executor = r.steps.(Requests).NewExecutor(r.store, r.latches); r.executor == nil {
		r.t.Fatal("NewExecutor returned nil")
	}
	return r
}

// start makes a request arrive after some milliseconds.
func (r *run) start(after int, q *request, serve func()) {
	r.requests = append(r.requests, q)
	q.name = fmt.Sprint("R", len(r.requests))
	r.world.Go(func() {
		defer func() { // the stack of a panic is lost outside its coroutine
			if v := recover(); v != nil && !r.t.Failed() {
				r.t.Timeline().Blame(q.name)
				r.t.End(judge.Crash(fmt.Sprintf("panic: %v\n\n%s", v, debug.Stack())))
			}
		}()
		r.current = q
		r.sleep(after)
		r.note(q, "arrives: %s", q.call)
		serve()
	})
}

// finish runs until all requests have returned.
func (r *run) finish() {
	for {
		for r.world.Step() {
		}
		next, sleeping := r.world.NextWake()
		r.latches.checkWaiters()
		if !sleeping {
			break
		}
		r.world.SetNow(next)
		r.t.Timeline().Clock(r.now())
	}
	if r.world.Len() > 0 {
		r.t.Fatal("a request waits for an event outside Acquire, and nothing wakes it\nrule: every request returns")
	}
}

// caller returns the request that has called into the suite.
func (r *run) caller() *request {
	if r.current == nil {
		r.t.Fatal("a constructor waits, or uses the store or the latches\nrule: only requests do that")
	}
	return r.current
}

// yield lets other requests run during wait.
func (r *run) yield(wait func(context.Context) error) {
	q := r.caller()
	if q.waits++; q.waits > maxWaits {
		rule := "an error of the store ends the request"
		if q.phase == waiting {
			rule = "release frees all latches of its request; an event happens once, and after that its Wait no longer blocks"
		}
		r.fail(q, rule, "has waited %d times, and still has not returned", maxWaits)
	}
	_ = wait(context.Background()) // fails only when its context ends
	r.current = q
}

func (r *run) sleep(milliseconds int) {
	r.yield(func(ctx context.Context) error {
		return r.world.Sleep(ctx, time.Duration(milliseconds)*time.Millisecond)
	})
}

// event implements Event.
type event struct {
	env.Event
	run *run
}

func (e event) Wait() { e.run.yield(e.Event.Wait) }

func (r *run) now() string { return fmt.Sprintf("%d ms", r.world.Now().Sub(sim.Epoch).Milliseconds()) }

// say adds a line about a request to the story.
func (r *run) say(q *request, format string, args ...any) {
	r.t.Logf("%7s  %s %s", r.now(), q.name, fmt.Sprintf(format, args...))
}

// note is like say, and also marks the request's lane in the timeline.
func (r *run) note(q *request, format string, args ...any) {
	r.say(q, format, args...)
	r.t.Timeline().Note(q.name, fmt.Sprintf(format, args...))
}

// fail ends the run, because a request has broken a rule.
func (r *run) fail(q *request, rule, format string, args ...any) {
	r.t.Timeline().Blame(q.name)
	r.t.Fatalf("%v %s\nrule: %s", q, fmt.Sprintf(format, args...), rule)
}
