package workers

import (
	"context"
	"sync"
	"time"
)

// slow is the duration of a task that has probably waited for a disk.
const slow = 100 * time.Microsecond

// Task is work that waits only under its context, or for a disk.
type Task interface{ Serve(context.Context) }

// InTurn serves tasks one after another on the calling goroutine. When one of them is about to
// wait, rest receives the later ones, so that they do not wait with it. After a slow task it
// receives half of them, so that reads from a disk overlap. rest must not block, and must not
// use ctx after InTurn has returned.
func InTurn[T Task](ctx context.Context, tasks []T, rest func([]T)) {
	t := &turn[T]{Context: ctx, tasks: tasks, rest: rest}
	began := time.Now()
	var before time.Duration
	for task, ok := t.next(); ok; task, ok = t.next() {
		task.Serve(t)
		now := time.Since(began)
		if now-before > slow {
			t.giveAway(true)
		}
		before = now
	}
}

// turn is the context of the tasks.
type turn[T any] struct {
	context.Context
	rest func([]T)

	mu    sync.Mutex
	tasks []T // that have not begun
}

func (t *turn[T]) next() (task T, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if ok = len(t.tasks) > 0; ok {
		task, t.tasks = t.tasks[0], t.tasks[1:]
	}
	return task, ok
}

// giveAway passes on all tasks that have not begun, or the later half of them.
func (t *turn[T]) giveAway(half bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	keep := 0
	if half {
		keep = (len(t.tasks) + 1) / 2
	}
	if keep < len(t.tasks) {
		t.rest(t.tasks[keep:])
		t.tasks = t.tasks[:keep]
	}
}

// Done gives the later tasks away: nothing can wait under a context without calling it.
func (t *turn[T]) Done() <-chan struct{} {
	t.giveAway(false)
	return t.Context.Done()
}
