package client

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/flotillakv/flotilla/env"
)

// maxGroups limits the concurrent requests of one batch.
const maxGroups = 16

// serveGroup sends a request for the items in [from, to) of a batch. The group may turn out
// to span several regions, so it returns the number of items that it handled.
type serveGroup func(ctx context.Context, from, to int) (int, error)

// inGroups divides the batch by size and by cached regions, and serves the groups
// concurrently. It returns the first *OutcomeUnknown, or else the first error.
//
// No group starts after a failure. Running groups are awaited, because canceling a
// write would leave its outcome unknown.
func (c *Client) inGroups(ctx context.Context, b *batch, serve serveGroup) error {
	g := &groups{client: c, batch: b, serve: serve, workers: 1}
	g.work(ctx)
	if g.done != nil {
		_ = g.done.Wait(context.Background()) // the workers end with ctx
	}
	return g.err
}

// shrinking wraps a read, and asks for fewer keys after a refusal. A store rejects a request
// whose response would be too large, and only the store knows the size of the values.
func shrinking(read serveGroup) serveGroup {
	var most atomic.Int64
	most.Store(groupPairs)
	return func(ctx context.Context, from, to int) (int, error) {
		for {
			n := min(to-from, int(most.Load()))
			served, err := read(ctx, from, from+n)
			if n == 1 || !mayBeTooLarge(err) {
				return served, err
			}
			most.Store(int64(max(1, n/8)))
		}
	}
}

// mayBeTooLarge reports whether a store may have refused a read for the size of its response.
func mayBeTooLarge(err error) bool {
	return errors.As(err, new(*Refused)) && !notAdmitted(err)
}

// groups is a batch in progress. The caller is the first worker, and often the only one.
type groups struct {
	client *Client
	batch  *batch
	serve  serveGroup
	done   env.Event // nil without a second worker

	mu      sync.Mutex
	next    int // the first item of the next group
	workers int
	err     error
}

func (g *groups) work(ctx context.Context) {
	for from, to := g.take(ctx); from < to; from, to = g.take(ctx) {
		for from < to {
			served, err := g.serve(ctx, from, to)
			if g.failed(err) {
				break
			}
			from += served
		}
	}
}

// take returns the next group, and starts another worker if more groups follow. An empty
// group ends the calling worker.
func (g *groups) take(ctx context.Context) (from, to int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.err != nil || g.next == len(g.batch.items) {
		if g.workers--; g.workers == 0 && g.done != nil {
			g.done.Wake()
		}
		return 0, 0
	}
	from, g.next = g.next, g.client.cut(g.batch, g.next)
	if e := g.client.options.Env; g.next < len(g.batch.items) && g.workers < maxGroups {
		if g.workers++; g.done == nil {
			g.done = env.NewEvent(e)
		}
		e.Go(func() { g.work(ctx) })
	}
	return from, g.next
}

// failed records err, and reports whether any request has failed.
func (g *groups) failed(err error) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.err == nil || !IsOutcomeUnknown(g.err) && IsOutcomeUnknown(err) {
		g.err = err
	}
	return g.err != nil
}
