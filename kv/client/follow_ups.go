package client

import (
	"context"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/env"
)

const (
	maxFollowUps = 256
	closeWait    = 2 * time.Second
)

// followUps runs the tasks that remove a transaction's locks after Update has returned. If
// a task does not finish, other clients resolve the locks when they meet them.
type followUps struct {
	env    env.Env
	client context.Context // ends with the client

	mu      sync.Mutex
	running int
	idle    env.Event // nil until wait is called
}

// run runs a task in the background. If too many are running, it runs the task
// synchronously until ctx is done, which slows callers down before tasks pile up.
func (f *followUps) run(ctx context.Context, task func(context.Context)) {
	if !f.begin() {
		task(ctx)
		return
	}
	f.env.Go(func() {
		defer f.end()
		task(f.client)
	})
}

func (f *followUps) begin() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.running == maxFollowUps || f.idle != nil {
		return false
	}
	f.running++
	return true
}

func (f *followUps) end() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.running--
	if f.running == 0 && f.idle != nil {
		f.idle.Wake()
	}
}

// wait returns when all tasks have ended, or after closeWait. Later tasks run synchronously.
func (f *followUps) wait() {
	f.mu.Lock()
	idle := env.NewEvent(f.env)
	f.idle = idle
	running := f.running
	f.mu.Unlock()
	if running == 0 {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	f.env.Go(func() {
		_ = f.env.Sleep(ctx, closeWait) // canceled if the tasks end first
		cancel()
	})
	_ = idle.Wait(ctx) // after a time-out, other clients resolve the locks
}
