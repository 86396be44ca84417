package lock

import (
	"context"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// pollInterval bounds the delay that a failed or stalled watch causes.
	pollInterval = time.Second

	// retryPause is short, because the client has already retried with its own back-off.
	retryPause = 100 * time.Millisecond
)

// possibleChanges yields at once, and then whenever the key may have changed, until ctx ends.
func possibleChanges(ctx context.Context, c *client.Client, name string) func(yield func() bool) {
	return func(yield func() bool) {
		if !yield() {
			return // a free lock needs no watch
		}

		var watching sync.WaitGroup
		defer watching.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()

		changed := make(chan struct{}, 1)
		watching.Go(func() {
			for ctx.Err() == nil {
				watchKey(ctx, c, name, changed)
				_ = env.Real().Sleep(ctx, pollInterval) // the loop ends with ctx
			}
		})

		for {
			select {
			case <-changed:
			case <-time.After(pollInterval):
			case <-ctx.Done():
			}
			if ctx.Err() != nil || !yield() {
				return
			}
		}
	}
}

// watchKey signals the changes of a key until its watch fails. It reports no error: polling finds
// the changes too, and meets every error that matters.
func watchKey(ctx context.Context, c *client.Client, name string, changed chan<- struct{}) {
	signal := func() {
		select {
		case changed <- struct{}{}:
		default:
		}
	}

	now, err := c.Now(ctx)
	if err != nil {
		return
	}
	signal() // for changes between the last read and now

	from, to := client.KeyRange([]byte(name))
	for event, err := range c.Watch(ctx, client.Watch{From: from, To: to, After: client.Position{Time: now}}) {
		if err == nil && event.Kind != client.EventResolved {
			signal()
		}
	}
}
