package client

import (
	"context"
	"sync"

	"github.com/flotillakv/flotilla/env"
)

// tasks runs a limited number of functions at once, and keeps the first error.
type tasks struct {
	env   env.Env
	slots *env.Slots
	limit int

	mu  sync.Mutex
	err error
}

func newTasks(e env.Env, limit int) *tasks {
	return &tasks{env: e, slots: env.NewSlots(e, limit), limit: limit}
}

// start waits for a free slot and runs task in it. After a failure it returns false instead.
func (t *tasks) start(task func() error) bool {
	t.acquire()
	if t.record(nil) != nil {
		t.slots.Release()
		return false
	}
	t.env.Go(func() {
		defer t.slots.Release()
		_ = t.record(task()) // wait returns it
	})
	return true
}

// wait returns the first error when all tasks have ended. No task can start afterwards.
func (t *tasks) wait() error {
	for range t.limit {
		t.acquire()
	}
	return t.record(nil)
}

func (t *tasks) acquire() {
	_ = t.slots.Acquire(context.Background()) // the tasks end with their own contexts
}

// record returns the first error, which may be err.
func (t *tasks) record(err error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err == nil {
		t.err = err
	}
	return t.err
}
