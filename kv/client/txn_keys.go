package client

import (
	"bytes"
	"context"
	"errors"
	"time"
)

// TxnKeys reads and writes transactional keys, with one transaction for each call. A write returns
// its commit timestamp, or 0 if it has changed nothing. Errors are those of [Client.Update].
type TxnKeys struct{ client *Client }

// Txn returns the calls for single transactional keys. They include counters and conditional writes,
// and never work on raw keys:
//
//	visits, _, err := c.Txn().Increment(ctx, key, 1)
func (c *Client) Txn() TxnKeys { return TxnKeys{c} }

// Get returns the value of key and reports whether the key exists.
func (k TxnKeys) Get(ctx context.Context, key []byte) (value []byte, found bool, err error) {
	err = k.client.View(ctx, func(tx *Tx) (err error) {
		value, found, err = tx.Get(ctx, key)
		return err
	})
	return value, found, err
}

// GetEntry is like [TxnKeys.Get], and also returns when the key was committed, and its deadline.
func (k TxnKeys) GetEntry(ctx context.Context, key []byte) (e Entry, found bool, err error) {
	err = k.client.View(ctx, func(tx *Tx) (err error) {
		e, found, err = tx.GetEntry(ctx, key)
		return err
	})
	return e, found, err
}

// Put sets the value of key, and ends its deadline.
func (k TxnKeys) Put(ctx context.Context, key, value []byte) (Timestamp, error) {
	return k.PutTTL(ctx, key, value, 0)
}

// PutTTL sets the value of key, with a time to live as in [Tx.PutTTL].
func (k TxnKeys) PutTTL(ctx context.Context, key, value []byte, ttl time.Duration) (Timestamp, error) {
	return k.update(ctx, TxOptions{WriteOnly: true}, func(tx *Tx) error { return tx.PutTTL(key, value, ttl) })
}

// Delete removes key. A missing key is not an error.
func (k TxnKeys) Delete(ctx context.Context, key []byte) (Timestamp, error) {
	return k.update(ctx, TxOptions{WriteOnly: true}, func(tx *Tx) error { return tx.Delete(key) })
}

// Increment is like [Tx.Increment]. Concurrent calls for one key wait for each other on its store.
func (k TxnKeys) Increment(ctx context.Context, key []byte, delta int64) (sum int64, _ Timestamp, _ error) {
	commit, err := k.updateInTurn(ctx, func(tx *Tx) (err error) {
		sum, err = tx.Increment(ctx, key, delta)
		return err
	})
	if err != nil {
		return 0, 0, err
	}
	return sum, commit, nil
}

// CompareAndSwap sets key to value if its current value equals previous. A nil previous requires
// that the key does not exist. The ttl works as in [Tx.PutTTL].
func (k TxnKeys) CompareAndSwap(
	ctx context.Context, key, previous, value []byte, ttl time.Duration,
) (Swap, Timestamp, error) {
	return k.swap(ctx, key, previous, func(tx *Tx) error { return tx.PutTTL(key, value, ttl) })
}

// CompareAndDelete removes key if its current value equals previous.
func (k TxnKeys) CompareAndDelete(ctx context.Context, key, previous []byte) (Swap, Timestamp, error) {
	return k.swap(ctx, key, previous, func(tx *Tx) error { return tx.Delete(key) })
}

func (k TxnKeys) swap(ctx context.Context, key, previous []byte, write func(*Tx) error) (Swap, Timestamp, error) {
	var swap Swap
	commit, err := k.updateKey(ctx, key, func(tx *Tx, r row) error {
		swap = Swap{Swapped: (r.Value != nil) == (previous != nil) && bytes.Equal(r.Value, previous), Previous: r.Value}
		if !swap.Swapped {
			return errDiffers
		}
		return write(tx)
	})
	if err != nil && !errors.Is(err, errDiffers) {
		return Swap{}, 0, err
	}
	return swap, commit, nil
}

// PutIf is like [TxnKeys.PutTTL], on the condition that the key is unchanged since a read. commit is
// the Commit of that read's [Entry], or 0 to demand that the key is missing. Otherwise the error is
// [ErrChanged], even if the key has got its old value back.
func (k TxnKeys) PutIf(ctx context.Context, key []byte, commit Timestamp, value []byte, ttl time.Duration) (Timestamp, error) {
	return k.writeIf(ctx, key, commit, func(tx *Tx) error { return tx.PutTTL(key, value, ttl) })
}

// DeleteIf removes key, on the condition of [TxnKeys.PutIf].
func (k TxnKeys) DeleteIf(ctx context.Context, key []byte, commit Timestamp) (Timestamp, error) {
	return k.writeIf(ctx, key, commit, func(tx *Tx) error { return tx.Delete(key) })
}

func (k TxnKeys) writeIf(ctx context.Context, key []byte, commit Timestamp, write func(*Tx) error) (Timestamp, error) {
	return k.updateKey(ctx, key, func(tx *Tx, r row) error {
		switch {
		case r.Value != nil && r.commit == 0: // as with TiKV; the key must not pass for a missing one
			return refused("conditional write", "the store has not reported when the key was committed, which only the stores of Flotilla do")
		case r.commit != uint64(commit):
			return ErrChanged
		}
		return write(tx)
	})
}

// updateKey is like update for a function that decides by the present row of key, and writes that key.
func (k TxnKeys) updateKey(ctx context.Context, key []byte, fn func(*Tx, row) error) (Timestamp, error) {
	return k.update(ctx, TxOptions{}, func(tx *Tx) error {
		if tx.locker != nil {
			if err := tx.reserve(ctx, "get for update", [][]byte{key}); err != nil {
				return err
			}
		}

		r, err := tx.get(ctx, key)
		if err != nil {
			return err
		}
		return fn(tx, r)
	})
}

// errDiffers rolls back the transaction of a comparison that has failed.
var errDiffers = errors.New("the value differs")

// update runs fn in an optimistic transaction, which is cheapest. After a conflict it waits for its
// turn: a key that clients increment all the time is always locked, so each new try would fail too.
func (k TxnKeys) update(ctx context.Context, o TxOptions, fn func(*Tx) error) (Timestamp, error) {
	if k.client.pair != nil {
		return onSite1(ctx, k.client, func(c *Client) (Timestamp, error) { return c.Txn().update(ctx, o, fn) })
	}
	tx, err := k.client.BeginWith(ctx, o)
	if err != nil {
		return 0, err
	}
	if err := tx.run(ctx, fn); !mayRunAgain(tx.aborted) {
		return k.outcome(ctx, tx, err)
	}
	return k.updateInTurn(ctx, fn)
}

// updateInTurn runs fn in a pessimistic transaction.
func (k TxnKeys) updateInTurn(ctx context.Context, fn func(*Tx) error) (Timestamp, error) {
	if k.client.pair != nil {
		return onSite1(ctx, k.client, func(c *Client) (Timestamp, error) { return c.Txn().updateInTurn(ctx, fn) })
	}
	var last *Tx
	err := k.client.UpdateWith(ctx, TxOptions{Pessimistic: true}, func(tx *Tx) error {
		last = tx
		return fn(tx)
	})
	return k.outcome(ctx, last, err)
}

// outcome returns the result of a transaction that has ended with err. It tries to settle an
// unknown one.
func (k TxnKeys) outcome(ctx context.Context, tx *Tx, err error) (Timestamp, error) {
	switch {
	case err == nil:
		return tx.CommitTS(), nil
	case !IsOutcomeUnknown(err):
		return 0, err
	}

	commit, unsettled := k.client.Settle(ctx, err)
	switch {
	case unsettled != nil:
		return 0, err
	case commit == 0:
		took := k.client.options.Env.Now().Sub(tx.began)
		return 0, &Unavailable{Op: "commit", Took: took, Cause: errors.Unwrap(err)}
	}
	return commit, nil
}
