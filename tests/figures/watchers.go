package main

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/flotillakv/flotilla/kv/client"
)

// watchers are watches that run in the background.
type watchers struct {
	ctx      context.Context
	kv       *client.Client
	until    atomic.Uint64 // the mark at which they end, or 0
	running  sync.WaitGroup
	failures []error
}

// startWatchers returns when each watch has delivered an event, or has failed.
func startWatchers(ctx context.Context, kv *client.Client, watches []client.Watch, see func(client.Event)) *watchers {
	w := &watchers{ctx: ctx, kv: kv, failures: make([]error, len(watches))}
	var beginning sync.WaitGroup
	beginning.Add(len(watches))
	for i, watch := range watches {
		begun := sync.OnceFunc(beginning.Done)
		w.running.Go(func() {
			for e, err := range kv.Watch(ctx, watch) {
				begun()
				until := client.Timestamp(w.until.Load())
				if w.failures[i] = err; err != nil || until != 0 && e.Position.Time >= until {
					return
				}
				see(e)
			}
		})
	}
	beginning.Wait()
	return w
}

// finish ends the watches once they have delivered everything up to now.
func (w *watchers) finish() error {
	now, err := w.kv.Now(w.ctx)
	w.until.Store(max(uint64(now), 1))
	w.running.Wait()
	return errors.Join(err, cmp.Or(w.failures...))
}
