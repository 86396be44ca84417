package host

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

const (
	eventLimit  = 512 // functions that wait for the store's goroutine
	taskLimit   = 64  // calls to the scheduler and to other stores that run in the background
	taskTimeout = 5 * time.Second
)

// loop is the only goroutine that calls the store.
type loop struct {
	ctx    context.Context // ends with the process
	events chan func()
	tasks  errgroup.Group
	store  machine.Store
}

func newLoop(ctx context.Context) *loop {
	l := &loop{ctx: ctx, events: make(chan func(), eventLimit)}
	l.tasks.SetLimit(taskLimit)
	return l
}

// run drives the store until the context ends.
func (l *loop) run(store machine.Store, tick time.Duration) {
	l.store = store
	for ticks := time.Tick(tick); ; {
		select {
		case <-l.ctx.Done():
			return
		case <-ticks:
			store.Tick()
		case event := <-l.events:
			event()
		}
		for range len(l.events) { // these share one Ready, and so one sync of the log
			(<-l.events)()
		}
		for busy := true; busy; {
			busy = false
			for _, worker := range machine.Workers {
				busy = store.Work(worker) || busy
			}
		}
	}
}

// post has the loop call event. It waits for room, so the loop itself must not call it.
func (l *loop) post(event func()) {
	select {
	case l.events <- event:
	case <-l.ctx.Done():
	}
}

// onLoop has the loop call f, and returns its result. The loop itself must not call it.
func onLoop[R any](l *loop, f func() R) (r R) {
	result := make(chan R, 1)
	l.post(func() { result <- f() })
	select {
	case r = <-result:
	case <-l.ctx.Done():
	}
	return r
}

// background starts a task that may wait for the network, unless too many run already.
func (l *loop) background(task func(context.Context)) (started bool) {
	return l.tasks.TryGo(func() error {
		ctx, cancel := context.WithTimeout(l.ctx, taskTimeout)
		defer cancel()
		task(ctx)
		return nil
	})
}
