package core

import (
	"context"
	"time"
)

const (
	// maxAnonymousWaiting limits the calls that wait in AwaitSlot, for all connections together. Each
	// keeps a goroutine, its headers, and what flow control has let in of its request.
	maxAnonymousWaiting = 2048

	// anonymousWait is longer than a new token waits for the catalog, so its logins pass too.
	anonymousWait = 3 * time.Second
)

// Slots limits the calls of one connection whose caller is not known. No application's share counts
// such a call. The capacity is the limit, and a call that has a slot must release it.
type Slots chan struct{}

// Release frees a slot.
func (s Slots) Release() { <-s }

// AwaitSlot reports whether it has taken a slot. A call waits briefly for one, because clients and
// proxies send many valid logins at once. It stops waiting when exempt is closed, which may be nil.
func (cs *Connections) AwaitSlot(ctx context.Context, slots Slots, exempt <-chan struct{}) bool {
	select {
	case <-exempt:
		return false
	case slots <- struct{}{}:
		return true
	default:
	}

	defer cs.anonymousWaiting.Add(-1)
	if cs.anonymousWaiting.Add(1) > maxAnonymousWaiting {
		return false
	}

	select {
	case slots <- struct{}{}:
		return true
	case <-exempt:
	case <-ctx.Done():
	case <-time.After(anonymousWait):
	}
	return false
}

// Identified returns a channel that is closed once HasShare is true for the connection of a call.
func (cs *Connections) Identified(ctx context.Context) <-chan struct{} {
	if c := cs.of(ctx); c != nil {
		return c.identified
	}
	return nil
}
