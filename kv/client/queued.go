package client

import (
	"cmp"
	"context"

	"github.com/flotillakv/flotilla/kv/client/internal/connections"
	"github.com/flotillakv/flotilla/kv/client/internal/stream"
	"github.com/flotillakv/flotilla/kv/client/internal/tasks"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// queuedBatch is a batch whose first attempts are all on their way. A goroutine for each group
// would cost more than its request, so the groups get theirs only after a failure.
//
// [Client.group] hands each attempt to [Client.retry], which treats it like one of its own. So no
// error is handled here.
type queuedBatch struct {
	client   *Client
	calls    stream.Set
	attempts []queuedAttempt
}

// queuedAttempt is the first attempt for the items in [from, to) of a batch.
type queuedAttempt struct {
	from, to int
	region   *region
	store    *connections.Store
	command  command
	call     stream.Pending
	awaited  bool
}

// usualGroups is the number of groups for which a queuedBatch has room at first.
const usualGroups = 4

// queue sends a command for each group of a batch, without waiting. It sends nothing and returns nil
// if the batch is large, or if a region or a store would have to be looked up.
func (c *Client) queue(ctx context.Context, b *batch, ask func(from, to int) command) *queuedBatch {
	if c.options.Transport != nil || ctx.Err() != nil || !b.small() {
		return nil
	}

	attempts := make([]queuedAttempt, 0, min(len(b.items), usualGroups))
	for from := 0; from < len(b.items); {
		r := c.regions.Cached(b.items[from].place)
		if r == nil || len(attempts) == maxSmallGroups {
			return nil
		}
		store := c.stores.Cached(r.Peer.StoreId)
		if store == nil {
			return nil
		}

		to := b.cut(r, from)
		attempts = append(attempts, queuedAttempt{from: from, to: to, region: r, store: store})
		from = to
	}

	q := &queuedBatch{client: c, calls: stream.Set{Good: wire.Succeeded}, attempts: attempts}
	ticket := c.tickets.Add(1)
	for i := range attempts {
		a := &attempts[i]
		a.command = ask(a.from, a.to)
		request, bytes := wire.Request(a.command, c.scope.Context(ctx, a.region, a.command))
		a.call = q.calls.Start(a.store.Lane(ticket), a.region, request, bytes)
		b.items[a.from].queued = a
	}
	return q
}

// succeeds waits, and reports whether all attempts have succeeded. If so, the caller continues
// with answers, and otherwise with serve.
func (q *queuedBatch) succeeds(ctx context.Context) bool {
	result := make(chan bool, 1)
	q.calls.Then(func(good bool) { result <- good })

	select {
	case good := <-result:
		return good
	case <-ctx.Done():
		return false
	}
}

// answers visits the responses. REQUIRES: all attempts have succeeded.
func (q *queuedBatch) answers(visit func(command, answer)) {
	for i := range q.attempts {
		a, _ := q.attempts[i].await(context.Background()) // it has succeeded
		visit(q.attempts[i].command, a)
	}
}

// serve is like [Client.inGroups]. It serves every group even after a failure, because a store
// may have received its request.
func (q *queuedBatch) serve(ctx context.Context, serve serveGroup) error {
	groups, errs := tasks.NewGroup(q.client.options.Env, len(q.attempts)), make([]error, len(q.attempts))
	for i := range q.attempts {
		from, to := q.attempts[i].from, q.attempts[i].to
		groups.Start(func() error {
			for served := 0; from < to && errs[i] == nil; from += served {
				served, errs[i] = serve(ctx, from, to)
			}
			return nil
		})
	}

	_ = groups.Wait() // the errors are in errs
	return cmp.Or(errs...)
}

// pending reports whether there is an attempt whose result has not been taken.
func (a *queuedAttempt) pending() bool { return a != nil && !a.awaited }

func (a *queuedAttempt) await(ctx context.Context) (answer, error) {
	a.awaited = true
	return a.call.Await(ctx)
}
