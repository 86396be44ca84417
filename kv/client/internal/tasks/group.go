package tasks

import (
	"context"
	"sync"

	"github.com/flotillakv/flotilla/env"
)

// Group runs a limited number of functions at once, and keeps the first error.
type Group struct {
	env   env.Env
	slots *env.Slots
	limit int

	mu  sync.Mutex
	err error
}

// NewGroup returns a group that runs up to limit tasks at once.
func NewGroup(e env.Env, limit int) *Group {
	return &Group{env: e, slots: env.NewSlots(e, limit), limit: limit}
}

// Start waits for a free slot and runs task in it. After a failure it returns false instead.
func (g *Group) Start(task func() error) bool {
	g.acquire()
	if g.Record(nil) != nil {
		g.slots.Release()
		return false
	}
	g.env.Go(func() {
		defer g.slots.Release()
		_ = g.Record(task()) // Wait returns it
	})
	return true
}

// Wait returns the first error when all tasks have ended. No task can start afterwards.
func (g *Group) Wait() error {
	for range g.limit {
		g.acquire()
	}
	return g.Record(nil)
}

func (g *Group) acquire() {
	_ = g.slots.Acquire(context.Background()) // the tasks end with their own contexts
}

// Record returns the first error, which may be err.
func (g *Group) Record(err error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.err == nil {
		g.err = err
	}
	return g.err
}
