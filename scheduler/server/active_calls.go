package server

import (
	"context"
	"sync"
)

// activeCalls lets a server finish the calls in flight before it closes. Once it is closed, it
// admits no more. It does not cancel any call.
type activeCalls struct {
	mu     sync.Mutex
	inside int
	shut   bool
	empty  chan struct{} // closed when shut and no call is left
}

func newActiveCalls() *activeCalls { return &activeCalls{empty: make(chan struct{})} }

// Enter reports whether a call is admitted. An admitted call must Leave.
func (g *activeCalls) Enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.shut {
		return false
	}
	g.inside++
	return true
}

// Leave ends a call.
func (g *activeCalls) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inside--
	if g.shut && g.inside == 0 {
		close(g.empty)
	}
}

// Close rejects new calls, and waits for those in flight.
func (g *activeCalls) Close(ctx context.Context) error {
	g.mu.Lock()
	if !g.shut {
		g.shut = true
		if g.inside == 0 {
			close(g.empty)
		}
	}
	g.mu.Unlock()
	select {
	case <-g.empty:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
