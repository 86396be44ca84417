package env

import (
	"context"
	"sync"
)

// Event happens once. One task waits for it; another task, or a callback of a loop,
// wakes that task.
type Event interface {
	// Wake ends the wait, also one that has not begun. It never blocks; waking twice is
	// harmless.
	Wake()

	// Wait returns nil after Wake, or the context's error when that ends first. When both
	// are so, it returns nil.
	Wait(ctx context.Context) error
}

// NewEvent returns an event for tasks of e. A world that runs its tasks by itself makes
// its own events; in all others tasks are goroutines.
func NewEvent(e Env) Event {
	if maker, ok := e.(eventMaker); ok {
		return maker.NewEvent()
	}
	return &event{happened: make(chan struct{})}
}

// eventMaker is a world that runs its tasks by itself.
type eventMaker interface{ NewEvent() Event }

type event struct {
	once     sync.Once
	happened chan struct{}
}

func (e *event) Wake() { e.once.Do(func() { close(e.happened) }) }

func (e *event) Wait(ctx context.Context) error {
	select {
	case <-e.happened:
		return nil
	case <-ctx.Done():
	}
	select {
	case <-e.happened: // the event wins if both have happened
		return nil
	default:
		return ctx.Err()
	}
}
