package tasks

import (
	"context"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/env"
)

const (
	maxBackground = 256
	closeWait     = 2 * time.Second
)

// Background runs the tasks that remove a transaction's locks after Update has returned. If
// a task does not finish, other clients resolve the locks when they meet them.
type Background struct {
	Env    env.Env
	Client context.Context // ends with the client

	mu      sync.Mutex
	running int
	idle    env.Event // nil until Wait is called
}

// Run runs a task in the background. If too many are running, it runs the task
// synchronously until ctx is done, which slows callers down before tasks pile up.
func (b *Background) Run(ctx context.Context, task func(context.Context)) {
	if !b.Begin() {
		task(ctx)
		return
	}
	b.Continue(task)
}

// Continue is like End, but first runs the rest of the task in the background.
func (b *Background) Continue(task func(context.Context)) {
	b.Env.Go(func() {
		defer b.End()
		task(b.Client)
	})
}

// Begin counts a task that may need no goroutine, or returns false if too many are running.
func (b *Background) Begin() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.running == maxBackground || b.idle != nil {
		return false
	}
	b.running++
	return true
}

// End ends a task that Begin has counted.
func (b *Background) End() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.running--
	if b.running == 0 && b.idle != nil {
		b.idle.Wake()
	}
}

// Wait returns when all tasks have ended, or after closeWait. Later tasks run synchronously.
func (b *Background) Wait() {
	b.mu.Lock()
	idle := env.NewEvent(b.Env)
	b.idle = idle
	running := b.running
	b.mu.Unlock()
	if running == 0 {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	b.Env.Go(func() {
		_ = b.Env.Sleep(ctx, closeWait) // canceled if the tasks end first
		cancel()
	})
	_ = idle.Wait(ctx) // after a time-out, other clients resolve the locks
}
