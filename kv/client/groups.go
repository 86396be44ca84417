package client

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/flotillakv/flotilla/kv/client/internal/tasks"
)

// maxGroups limits the concurrent requests of one batch. A small batch may have maxSmallGroups, so
// that keys in many regions still take one round trip.
const (
	maxGroups      = 16
	maxSmallGroups = 256
)

// small reports whether the whole batch is no larger than maxGroups full requests.
func (b *batch) small() bool {
	return len(b.items) <= maxGroups*groupPairs &&
		requestSize(b.items)+len(b.items)*len(b.primary) <= maxGroups*groupBytes
}

// serveGroup sends a request for the items in [from, to) of a batch. The group may turn out
// to span several regions, so it returns the number of items that it handled.
type serveGroup func(ctx context.Context, from, to int) (int, error)

// inGroups divides the batch by size and by cached regions, and serves the groups
// concurrently. It returns the first *OutcomeUnknown, or else the first error.
//
// No group starts after a failure. Running groups are awaited, because canceling a
// write would leave its outcome unknown.
func (c *Client) inGroups(ctx context.Context, b *batch, serve serveGroup) error {
	c.locateAll(ctx, b)

	groups := &tasks.Batch{
		Env: c.options.Env, Len: len(b.items), Workers: maxGroups, Serve: serve, Prefer: IsOutcomeUnknown,
		Cut: func(from int) int { return c.cut(b, from) },
	}
	if b.small() {
		groups.Workers = maxSmallGroups
	}
	return groups.Run(ctx)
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
