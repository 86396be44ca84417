package lock

import (
	"cmp"
	"context"
	"errors"

	"github.com/flotillakv/flotilla/kv/client"
)

// Update runs fn in a guarded transaction, which commits only while the lock is held. Otherwise it
// has no effect, and the error matches [ErrLost]. In other respects it is a pessimistic,
// serializable [client.Client.UpdateWith]: fn may run again, and an unknown outcome can be settled.
//
// Renewals continue while fn runs, so it may take longer than the TTL. They wait only for the
// commit. fn must not write or lock the lock's own key.
func (l *Lock) Update(ctx context.Context, fn func(tx *client.Tx) error) error {
	return l.UpdateWith(ctx, client.TxOptions{}, fn)
}

// UpdateWith is like [Lock.Update], with options. The transaction is always pessimistic.
func (l *Lock) UpdateWith(ctx context.Context, o client.TxOptions, fn func(tx *client.Tx) error) error {
	if err := l.checkHeld(); err != nil {
		return err
	}

	endTurn := func() {}
	defer func() { endTurn() }()

	o.Pessimistic = true
	err := l.claim.client.UpdateWith(ctx, o, func(tx *client.Tx) error {
		endTurn() // of an attempt that had a conflict
		if err := fn(tx); err != nil {
			return err
		}

		// Wait for other transactions before the turn, so that they cannot delay a renewal.
		if err := l.claim.client.Internal().LockWrites(ctx, tx, l.claim.key); err != nil {
			return err
		}

		end, err := l.turns.forCommit(ctx)
		if err != nil {
			return err
		}
		endTurn = end
		return l.guard(ctx, tx)
	})

	if errors.Is(err, client.ErrNotServing) {
		l.end(errSiteStopped)
		return l.checkHeld()
	}
	if errors.As(err, new(*client.Canceled)) { // ctx may be the lock's own
		return cmp.Or(l.checkHeld(), err)
	}
	return err
}

// guard is like claim.guard, and ends a lock that it finds lost.
func (l *Lock) guard(ctx context.Context, tx *client.Tx) error {
	if err := l.checkHeld(); err != nil {
		return err
	}

	err := l.claim.guard(ctx, tx)
	if errors.Is(err, errGone) {
		l.end(err)
	}
	return err
}
