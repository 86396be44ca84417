package client

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// undecided is the cause of a commit's unknown outcome. It names the transaction for Settle.
type undecided struct {
	cause   error
	cluster uint64 // the id of the only cluster that can know the outcome, or 0
	start   uint64
	primary []byte
	final   bool // Settle has found that the stores no longer know the outcome
}

func (e *undecided) Error() string { return fmt.Sprintf("transaction %d: %v", e.start, e.cause) }

// Is reports whether target is the context's error, or the ErrTooOld of Settle. The other causes
// stay hidden, because they promise that a request had no effect.
func (e *undecided) Is(target error) bool {
	shown := target == context.Canceled || target == context.DeadlineExceeded || target == ErrTooOld && e.final
	return shown && errors.Is(e.cause, target)
}

// Settle turns the [*OutcomeUnknown] of a transaction into a definite answer. It returns the
// commit timestamp if the transaction has committed. Otherwise it rolls the transaction back
// permanently and returns 0, and the caller may run the transaction again.
//
// If the cluster gives no answer, the error is again an *OutcomeUnknown, and Settle may be
// called again, also on another client of the keyspace. The outcome of a raw write cannot be settled.
//
// Once the GC safe point has passed the transaction's start, the stores may have deleted its traces.
// Unless they still have its commit, the *OutcomeUnknown then matches [ErrTooOld], and is final.
// The same holds after a range deletion has covered the transaction's primary key, and after a switch
// of sites.
func (c *Client) Settle(ctx context.Context, unknown error) (commit Timestamp, err error) {
	c = c.lastSite()
	var tx *undecided
	if !errors.As(unknown, &tx) {
		return 0, &Refused{Op: "settle", Reason: "the error is not the unknown outcome of a transaction"}
	}

	// A standby copies keys without their transactions, so it would report every one as rolled back.
	otherCluster := tx.cluster != 0 && c.options.ClusterID != 0 && tx.cluster != c.options.ClusterID
	if otherCluster || tx.start < c.promoted {
		return 0, tx.remains(otherSiteError{})
	}

	version, err := c.settle(ctx, tx.start, tx.primary)
	if err != nil {
		return 0, tx.remains(err)
	}
	return Timestamp(version), nil
}

// otherSiteError matches ErrTooOld, by which callers recognize an unknown outcome that is final.
type otherSiteError struct{}

func (otherSiteError) Is(target error) bool { return target == ErrTooOld }
func (otherSiteError) Error() string {
	return "it ran at another site or before the last promotion, so only the keys can show whether it has committed"
}

// remains returns the error of an attempt to settle the transaction that has failed.
func (e *undecided) remains(cause error) error {
	next := *e
	next.cause, next.final = cause, errors.Is(cause, ErrTooOld)
	return &OutcomeUnknown{Op: "settle", Cause: &next}
}

// isUndecided reports whether err is the unknown outcome of this transaction's commit. A function of
// UpdateWith may also return that of another transaction.
func (tx *Tx) isUndecided(err error) bool {
	u, ok := errors.AsType[*undecided](err)
	return ok && u.start == tx.start
}

// awaitOutcome settles the transaction's unknown outcome, and asks again while the cluster is
// unavailable.
func (tx *Tx) awaitOutcome(ctx context.Context, unknown error) (committed bool, err error) {
	p := tx.client.newRetrier("settle")
	p.budget = math.MaxInt64 // only ctx limits the wait
	for {
		commit, err := tx.client.Settle(ctx, unknown)
		if err == nil {
			tx.committed = uint64(commit)
			return commit != 0, nil
		}

		u, ok := errors.AsType[*undecided](err)
		if !ok || !errors.As(u.cause, new(*Unavailable)) {
			return false, err
		}

		// Settle gives up at once if a busy store asks for a pause that exceeds the budget.
		if ended := p.pause(ctx, connection, u.cause, 0); ended != nil {
			return false, u.remains(ended)
		}
	}
}

// settle decides a transaction that its own client has given up, without waiting for its locks
// to expire. It returns the commit timestamp, or 0 for a rollback.
func (c *Client) settle(ctx context.Context, start uint64, primary []byte) (commit uint64, err error) {
	if _, err := c.txnKeys(ctx); err != nil { // this may be the client's first request
		return 0, err
	}
	check := wire.Check{Primary: primary, Start: start, Now: endOfTime, Expired: true}
	status, err := c.txStatus(ctx, check)
	if err == nil && status.bySecondaries && status.commit == 0 {
		// A secondary key also reports a rollback if its commit has been collected. The primary
		// lock is gone now, so that key has the outcome.
		status, err = c.txStatus(ctx, check)
	}
	switch {
	case err != nil:
		return 0, err
	case status.live:
		return 0, errNotEnded
	case status.commit != 0:
		return status.commit, nil
	}

	if err := c.checkNotCollected(ctx, start, primary); err != nil {
		return 0, err
	}
	return 0, c.checkNotErased(ctx, start, primary)
}

// checkNotCollected returns ErrTooOld if a store may have deleted the commit of a transaction's
// primary key. Such a store reports a rollback, but also refuses reads at the transaction's start.
func (c *Client) checkNotCollected(ctx context.Context, start uint64, primary []byte) error {
	a, _, err := c.do(ctx, c.atKey(primary, &wire.Get{Key: primary, At: start}))
	if err == nil {
		_, err = blockingLocks("settle", wire.KeyErrors(a)...) // a store reports a lock only to a read that it accepts
	}
	return err
}
