package watch

import (
	"context"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/env"
)

// mailbox passes functions from other tasks to the loop. A task has at most one in it.
type mailbox struct {
	env env.Env

	mu      sync.Mutex
	queue   []func() error
	arrived env.Event // nil unless the loop has had to wait
}

// post lets the loop call f. An error of f ends the watch.
func (m *mailbox) post(f func() error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.queue = append(m.queue, f)
	if m.arrived != nil {
		m.arrived.Wake()
	}
}

// take returns what has been posted. If there is nothing, it waits for up to d.
func (m *mailbox) take(ctx context.Context, d time.Duration) []func() error {
	arrived := env.NewEvent(m.env)
	if posted := m.swap(arrived); len(posted) > 0 {
		return posted
	}
	ctx, cancel := env.WithTimeout(ctx, m.env, d)
	defer cancel()
	_ = arrived.Wait(ctx) // the loop checks its context and the time
	return m.swap(nil)
}

func (m *mailbox) swap(arrived env.Event) (posted []func() error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	posted, m.queue, m.arrived = m.queue, nil, arrived
	return posted
}
