package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// Replica selects the replicas that serve the reads of [Client.ViewWith].
type Replica int

// The choices of replicas. The leader serves every read that the chosen replica does not.
const (
	Leader   Replica = iota // the region's leader
	Follower                // a random follower, chosen again every 20 ms
	Nearest                 // a replica on a store whose label "zone" is Options.Zone
)

// ViewOptions configures [Client.ViewWith]. The zero value reads like [Client.View].
type ViewOptions struct {
	// Replica does not change what a read returns: a follower asks the leader what it must have
	// applied, unless the read is old enough to need no leader.
	Replica Replica

	// MaxStaleness, if above 0, lets the transaction read data of the past: as of about 2.5 seconds
	// ago, when every replica can serve it alone, but never older than MaxStaleness. The age is
	// measured by the scheduler's clock. The client reads that once a second, and continues
	// it by its own clock in between.
	MaxStaleness time.Duration

	// At, if above 0, is the time to read at, as in [Client.ViewAt]. It excludes MaxStaleness.
	At Timestamp
}

// ViewWith is like [Client.View], but can read on followers, and read stale data.
//
// If a replica cannot serve a read, the leader does. A store that has failed such a read, or has not
// responded within Options.Silence, is avoided for five seconds.
//
// With MaxStaleness, reads continue while a region has no leader, or the scheduler does not respond,
// until the data is older than that. For this, and to read before a lock, ViewWith may let a read
// fail and call fn again with another timestamp, so fn must have no side effects. Such a
// transaction sees a consistent snapshot, but may miss the client's own latest commits, and data
// that an earlier one has seen.
func (c *Client) ViewWith(ctx context.Context, o ViewOptions, fn func(tx *Tx) error) error {
	if c.pair != nil && o.At == 0 {
		return onSite(ctx, c, func(c *Client) error { return c.ViewWith(ctx, o, fn) })
	}
	c = c.lastSite()

	in, err := c.txnKeys(ctx)
	if err != nil {
		return err
	}
	at, oldest, err := c.timeOfView(ctx, o)
	if err != nil {
		return err
	}
	for mayAdvance := o.MaxStaleness > 0; ; {
		tx := &Tx{client: c, keys: in, start: at, managed: true, past: o.At > 0 || o.MaxStaleness > 0}
		if o.Replica != Leader || o.MaxStaleness > 0 {
			tx.route = &route{replica: o.Replica, stale: o.MaxStaleness > 0 || o.At > 0, oldest: oldest}
		}
		switch err := fn(tx); {
		case err == nil || tx.route == nil:
			return err
		case tx.route.earlier != 0:
			at = tx.route.earlier
		case mayAdvance && errors.Is(err, ErrTooOld): // the history has just begun, as after a promotion
			if at, err = c.timestamp(ctx); err != nil {
				return err
			}
			oldest, mayAdvance = at, false
		default:
			return err
		}
	}
}

// timeOfView returns the timestamp to read at, and the oldest that may replace it.
func (c *Client) timeOfView(ctx context.Context, o ViewOptions) (at, oldest uint64, err error) {
	switch {
	case o.Replica < Leader || o.Replica > Nearest:
		err = refused("view", fmt.Sprintf("Replica is %d; use Leader, Follower or Nearest", o.Replica))
	case o.MaxStaleness < 0:
		err = refused("view", fmt.Sprintf("MaxStaleness of %v is negative; use 0 to read the present", o.MaxStaleness))
	case o.MaxStaleness > 0 && o.At > 0:
		err = refused("view", "both MaxStaleness and At are set; set only one")
	case o.MaxStaleness > 0:
		return c.staleTime(ctx, o.MaxStaleness)
	case o.At > 0:
		if at = uint64(o.At); !c.recent.Passed(at) {
			err = c.reach(ctx, o.At)
		}
	default:
		at, err = c.timestamp(ctx)
	}
	return at, at, err
}

// staleTime waits for the scheduler only if the client has no timestamp that is recent enough.
func (c *Client) staleTime(ctx context.Context, staleness time.Duration) (at, oldest uint64, err error) {
	began := c.options.Env.Now()
	if _, _, ok := c.recent.Choose(began, staleness); ok && c.recent.Due() {
		brief, cancel := env.WithTimeout(ctx, c.options.Env, c.options.Silence)
		defer cancel()
		if now, err := c.locator.Timestamp(brief); err == nil {
			c.recent.Learn(now, began)
		}
	}
	if at, oldest, ok := c.recent.Choose(began, staleness); ok {
		return at, oldest, nil
	}
	now, err := c.timestamp(ctx)
	if err != nil {
		return 0, 0, err
	}
	c.recent.Learn(now, began)
	if at, oldest, ok := c.recent.Choose(began, staleness); ok {
		return at, oldest, nil
	}
	return now, now, nil // the clock keeps a later timestamp, which was requested earlier
}

// route directs the reads of a transaction to other replicas than the leader.
type route struct {
	replica Replica
	stale   bool   // a replica serves the read only if it need not ask the leader
	oldest  uint64 // to which the transaction may go back
	earlier uint64 // at which it should run again, or 0; guarded by Tx.mu
}

var errNotClosed = errors.New("no replica can serve this timestamp, but one can serve an earlier one")

// retryOnReplicas is like Client.retry, but asks other replicas before each attempt at the leader.
// Only those attempts count against the budget and correct the cache.
func (tx *Tx) retryOnReplicas(ctx context.Context, t target, p *retrier) (answer, *region, error) {
	c := tx.client
	for {
		if err := ctxError(ctx, p); err != nil {
			return nil, nil, err
		}
		r, err := t.find(ctx)
		if err != nil {
			if err := c.afterLookup(ctx, p, err); err != nil {
				return nil, nil, err
			}
			continue
		}
		a, closed := tx.askReplicas(ctx, t, r)
		if a != nil {
			return a, r, nil
		}
		if tx.route.oldest <= closed && closed < tx.start {
			tx.mu.Lock()
			tx.route.earlier = closed
			tx.mu.Unlock()
			return nil, nil, &Unavailable{Op: t.name, Cause: errNotClosed}
		}
		if a, r, err := c.attempt(ctx, t, p); a != nil || err != nil {
			return a, r, err
		}
	}
}

// askReplicas returns the first response that the view can use. Without one, it returns the
// newest timestamp that a replica has offered to serve, or 0.
func (tx *Tx) askReplicas(ctx context.Context, t target, r *region) (_ answer, closed uint64) {
	c := tx.client
	for peer := range tx.route.peers(ctx, c, r) {
		a, err := c.askReplica(ctx, r.OnReplica(peer, tx.route.stale), t.command(r))
		if err != nil {
			if ctx.Err() != nil {
				return nil, 0
			}
			c.replicas.Failed(peer.StoreId)
			continue
		}
		switch e := a.GetRegionError(); {
		case e == nil:
			before := tx.beforeLocks(a)
			if before == 0 {
				return a, 0
			}
			closed = max(closed, before)
		case e.EpochNotMatch != nil:
		case e.DataIsNotReady != nil:
			closed = max(closed, e.DataIsNotReady.SafeTs)
		case e.RegionNotFound != nil, e.MismatchPeerId != nil: // the leader would not say that the replica has moved
			c.regions.Forget(r)
			fallthrough
		default:
			c.replicas.Rejected(peer.StoreId)
		}
	}
	return nil, closed
}

// beforeLocks returns an earlier timestamp at which the view would not meet the locks of a response,
// because resolving them needs a leader and the scheduler. It returns 0 if there are none, or if the view
// must resolve them: an abandoned lock would otherwise hold views back for as long as they permit.
func (tx *Tx) beforeLocks(a answer) (before uint64) {
	if tx.route.oldest == tx.start {
		return 0
	}
	for _, e := range wire.KeyErrors(a) {
		if e == nil {
			continue
		}
		start := e.Locked.GetLockVersion()
		age := Timestamp(tx.start).Time().Sub(Timestamp(start).Time())
		if start <= tx.route.oldest || uint64(age.Milliseconds()) > e.Locked.LockTtl {
			return 0
		}
		before = min(cmp.Or(before, start), start-1)
	}
	return before
}

// peers yields the replicas to ask, in order. A stale read goes to the preferred one, then to the
// leader, which serves any timestamp, and then to the others, in case there is no leader.
func (v *route) peers(ctx context.Context, c *Client, r *region) iter.Seq[*metapb.Peer] {
	return func(yield func(*metapb.Peer) bool) {
		preferred := v.preferred(ctx, c, r)
		if preferred != r.Peer && !yield(preferred) || !v.stale {
			return
		}
		others := c.replicas.Responding(r)
		if slices.Contains(others, r.Peer) && !yield(r.Peer) {
			return
		}
		for _, p := range others {
			if p != preferred && p != r.Peer && !yield(p) {
				return
			}
		}
	}
}

func (v *route) preferred(ctx context.Context, c *Client, r *region) *metapb.Peer {
	switch v.replica {
	case Follower:
		return c.replicas.Follower(r)
	case Nearest:
		return c.replicas.Nearest(ctx, r)
	}
	return r.Peer
}

// askReplica sends one request, and waits for about Options.Silence at most. On a stream, the pool ends
// the wait, because a timer for each read would cost a tenth of the client's CPU.
func (c *Client) askReplica(ctx context.Context, r *region, cmd command) (a answer, err error) {
	connected := c.stores.Cached(r.Peer.StoreId)
	if connected != nil {
		if a, err = c.exchange(ctx, connected, r, cmd); err == nil {
			return a, nil
		}
	}
	ctx, cancel := env.WithTimeout(ctx, c.options.Env, c.options.Silence)
	defer cancel()
	if connected != nil {
		c.stores.Refresh(ctx, r.Peer.StoreId)
		return nil, err
	}
	store, err := c.connect(ctx, r.Peer.StoreId)
	if err != nil {
		return nil, err
	}
	return c.exchange(ctx, store, r, cmd)
}
