package client

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client/internal/cache"
	"github.com/flotillakv/flotilla/kv/client/internal/stream"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// A cache maps a request's key to its region and leader. The request joins the queue of a
// BatchCommands stream to the leader's store. The stream's sender packs the queued requests into
// frames, and its receiver delivers each response to the calling goroutine. Commands that
// BatchCommands lacks (compare-and-swap, checksum, time to live) are unary calls. A commit queues the
// requests for all its regions at once, and starts goroutines for them only after a failure (queued.go).
//
// One second after Dial, the client starts to watch the scheduler, and updates the regions and
// addresses that it has cached. If the scheduler has no watch, or Options.NoWatch is set, the client
// corrects its cache only after a store has rejected a request.

// The requests to a region, and their responses.
type (
	command = wire.Command
	answer  = stream.Answer
)

// target finds the region for an attempt and builds the command for it. Every attempt
// calls both functions again, because regions change.
type target struct {
	name    string
	find    func(context.Context) (*region, error)
	command func(*region) command
	avoid   uint64 // a store that must not serve the read of a transaction, or 0

	queued *queuedAttempt // the first attempt, if that is on its way already
}

// do retries until an attempt is served, and returns the response and its region.
func (c *Client) do(ctx context.Context, t target) (answer, *region, error) {
	p := c.newRetrier(t.name)
	return c.retry(ctx, t, &p)
}

func (c *Client) newRetrier(op string) retrier {
	return retrier{env: c.options.Env, client: c.ctx, op: op, budget: c.options.Budget}
}

// retry is like do, for an operation that has already used part of its budget.
func (c *Client) retry(ctx context.Context, t target, p *retrier) (answer, *region, error) {
	if q := t.queued; q.pending() {
		a, err := q.await(ctx)
		if a, r, err := c.afterExchange(ctx, t, p, q.region, q.command, a, err); a != nil || err != nil {
			return a, r, err
		}
	}

	for {
		if err := ctxError(ctx, p); err != nil {
			return nil, nil, err
		}
		a, r, err := c.attempt(ctx, t, p)
		if a != nil || err != nil {
			return a, r, err
		}
	}
}

// attempt sends one request to one store. It returns the response, a final error, or
// neither. In the last case it has handled the obstacle, and the next attempt may begin.
func (c *Client) attempt(ctx context.Context, t target, p *retrier) (answer, *region, error) {
	r, err := t.find(ctx)
	if err != nil {
		return nil, nil, c.afterLookup(ctx, p, err)
	}
	store, err := c.connect(ctx, r.Peer.StoreId)
	if err != nil {
		c.regions.Redirect(r, r.Next())
		return nil, nil, c.afterLookup(ctx, p, err)
	}
	cmd := t.command(r)
	a, err := c.exchange(ctx, store, r, cmd)
	return c.afterExchange(ctx, t, p, r, cmd, a, err)
}

// afterExchange is the second half of attempt, for the response or the error of a command.
func (c *Client) afterExchange(
	ctx context.Context, t target, p *retrier, r *region, cmd command, a answer, err error,
) (answer, *region, error) {
	if err != nil {
		return nil, nil, c.afterFailure(ctx, p, r, cmd, err)
	}
	p.reached = true
	if e := a.GetRegionError(); e != nil {
		if wire.AnyReplica(cmd) && strings.Contains(e.Message, keyspace.AwaitsCatalog) {
			if a, replica := c.readElsewhere(ctx, t, r); a != nil {
				return a, replica, nil
			}
		}
		return nil, nil, c.afterRegionError(ctx, p, r, cmd, e)
	}
	return a, r, nil
}

// readElsewhere returns the first response of a region's other replicas, or nil. A leader that is cut
// off from the scheduler may lack a keyspace for long, but still tells its followers what to apply.
func (c *Client) readElsewhere(ctx context.Context, t target, r *region) (answer, *region) {
	for _, peer := range c.replicas.Responding(r) {
		if peer.Id == r.Peer.Id {
			continue
		}
		replica := r.OnReplica(peer, false)
		if a, err := c.askReplica(ctx, replica, t.command(r)); err == nil && a.GetRegionError() == nil {
			return a, replica
		}
	}
	return nil, nil
}

// afterLookup waits before the scheduler is asked again.
func (c *Client) afterLookup(ctx context.Context, p *retrier, err error) error {
	var final *Refused
	switch {
	case errors.Is(err, ErrClosed), errors.Is(err, errMoved):
		return closedError(c.ctx, ErrClosed)
	case errors.As(err, &final):
		return final
	}
	return p.pause(ctx, lookup, err, 0)
}

// afterFailure handles an attempt without a response. A write that may have reached the
// store is not retried.
func (c *Client) afterFailure(ctx context.Context, p *retrier, r *region, cmd command, err error) error {
	closed := c.ctx.Err() != nil
	if !closed && !errors.Is(ctx.Err(), context.Canceled) {
		// Even if this operation ends here, the next one must not wait for the same peer.
		c.moveOn(r, p)
	}
	if wire.Arrived(err) {
		p.reached, p.unanswered = true, true
		if !wire.Repeatable(cmd) {
			return &OutcomeUnknown{Op: p.op, Cause: err}
		}
	}
	if closed {
		return closedError(c.ctx, err)
	}
	if e := ctxError(ctx, p); e != nil {
		return e
	}
	if reason, final := wire.Refusal(err); final {
		return &Refused{Op: p.op, Reason: reason}
	}
	c.stores.Refresh(ctx, r.Peer.StoreId)
	return p.pause(ctx, connection, err, 0)
}

// moveOn directs the next attempt to another peer or, once all have failed, to a new look-up.
func (c *Client) moveOn(r *region, p *retrier) {
	if (p.met[connection]+1)%(len(r.Meta.Peers)+1) == 0 {
		c.regions.Forget(r)
		return
	}
	c.regions.Redirect(r, r.Next())
}

// afterRegionError updates the cache and backs off as the region error requires. Every
// error except an undetermined result proves that the command had no effect.
func (c *Client) afterRegionError(ctx context.Context, p *retrier, r *region, cmd command, e *errorpb.Error) error {
	from := fmt.Sprintf("store %d: ", r.Peer.StoreId)
	cause := errors.New(from + strings.TrimPrefix(e.GetMessage(), from))
	switch {
	case wire.Undetermined(e):
		p.unanswered = true
		if !wire.Repeatable(cmd) {
			return &OutcomeUnknown{Op: p.op, Cause: cause}
		}
		return p.pause(ctx, stale, cause, 0)

	case e.NotLeader != nil:
		if hint := r.PeerByID(e.NotLeader.GetLeader().GetId()); hint != nil && hint.Id != r.Peer.Id {
			c.regions.Redirect(r, hint)
			return p.hop(ctx, cause)
		}
		if e.NotLeader.GetLeader() != nil { // the leader is not in the cached descriptor
			c.regions.Forget(r)
			return p.pause(ctx, regionMiss, cause, 0)
		}
		c.regions.Redirect(r, r.Next())
		return p.pause(ctx, scheduling, cause, 0)

	case e.EpochNotMatch != nil:
		return c.afterEpochNotMatch(ctx, p, r, e.EpochNotMatch, cause)

	case e.StoreNotMatch != nil:
		c.stores.Reconnect(ctx, r.Peer.StoreId)
		c.regions.Forget(r)
		return p.pause(ctx, regionMiss, cause, 0)

	case e.RegionNotFound != nil, e.KeyNotInRegion != nil, e.MismatchPeerId != nil:
		c.regions.Forget(r)
		return p.pause(ctx, regionMiss, cause, 0)

	case e.ServerIsBusy != nil && p.endsIfBusy:
		return fmt.Errorf("%w: %w", errStoreBusy, cause)

	case e.ServerIsBusy != nil:
		return p.pause(ctx, busy, cause, busyHint(e.ServerIsBusy))

	case e.StaleCommand != nil:
		c.regions.Redirect(r, r.Next())
		return p.pause(ctx, stale, cause, 0)

	case e.RaftEntryTooLarge != nil, e.FlashbackInProgress != nil, e.FlashbackNotPrepared != nil:
		return newRefused(p.op, e.Message, e)

	case e.ReadIndexNotReady != nil, e.ProposalInMergingMode != nil:
		return p.pause(ctx, scheduling, cause, 0)

	case e.DiskFull != nil:
		return p.pause(ctx, diskFull, cause, 0)

	case e.RegionNotInitialized != nil, e.IsWitness != nil, e.DataIsNotReady != nil:
		c.regions.Redirect(r, r.Next())
		return p.pause(ctx, initializing, cause, 0)

	case e.RecoveryInProgress != nil:
		c.regions.Forget(r)
		return p.pause(ctx, recovering, cause, 0)
	}
	// The error has only a message: the store is closing or applying a snapshot, or the
	// kind is newer than this client.
	c.regions.Redirect(r, r.Next())
	return p.pause(ctx, regionMiss, cause, 0)
}

var errStoreBusy = errors.New("the store is busy")

func busyHint(e *errorpb.ServerIsBusy) time.Duration {
	return time.Duration(max(e.GetBackoffMs(), uint64(e.GetEstimatedWaitMs()))) * time.Millisecond
}

// afterEpochNotMatch caches the regions in the error. If the store is behind the cache, it
// backs off instead.
func (c *Client) afterEpochNotMatch(ctx context.Context, p *retrier, r *region, e *errorpb.EpochNotMatch, cause error) error {
	if len(e.CurrentRegions) == 0 {
		c.regions.Forget(r)
		return p.pause(ctx, regionMiss, cause, 0)
	}
	store := r.Peer.StoreId
	for _, meta := range e.CurrentRegions {
		fresh := cache.NewRegion(c.options.ClusterID, meta, cache.PeerOn(meta, store))
		if fresh == nil {
			continue
		}
		if meta.Id == r.Meta.Id && fresh.OlderThan(r) {
			return p.pause(ctx, regionMiss, cause, 0)
		}
	}
	c.regions.Forget(r)
	for _, meta := range e.CurrentRegions {
		if fresh := cache.NewRegion(c.options.ClusterID, meta, cache.PeerOn(meta, store)); fresh != nil {
			c.regions.Insert(fresh)
		}
	}
	return p.hop(ctx, cause)
}
