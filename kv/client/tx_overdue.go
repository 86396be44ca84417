package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
)

// A store makes a current read wait for the deletion of a key that is long past its deadline. That
// deletion commits after the read's timestamp, so the read then fails, and needs a new timestamp.

var errExpired = fmt.Errorf("%w: a key in the snapshot was long past its deadline, and has been deleted since; read again", ErrConflict)

// keepsOverdue reports whether the transaction's reads return overdue keys without waiting. The
// validation of a commit must not wait, because the commit's own locks block the deletions.
func (tx *Tx) keepsOverdue() bool { return tx.past || tx.ignoresLocks || tx.validates != 0 }

// readCurrent calls read, and handles errExpired. While nothing depends on the transaction's start, it
// takes a new start and calls read again. Otherwise it aborts the transaction.
func (tx *Tx) readCurrent(ctx context.Context, read func() error) error {
	err := read()
	if errors.Is(err, errExpired) {
		err = tx.readAgain(ctx, read)
	}
	tx.fixStart()
	return err
}

func (tx *Tx) readAgain(ctx context.Context, read func() error) error {
	p := tx.client.newRetrier("read")
	for !tx.startFixed.Load() && tx.locker == nil {
		if err := p.pause(ctx, conflict, errExpired, 0); err != nil {
			return err
		}
		began := tx.client.options.Env.Now()
		start, err := tx.client.timestamp(ctx)
		if err != nil {
			return err
		}

		tx.start, tx.began, tx.passed = start, began, nil
		if tx.route != nil {
			tx.route.oldest = start
		}
		if err := read(); !errors.Is(err, errExpired) {
			return err
		}
	}

	tx.aborted = cmp.Or(tx.aborted, errExpired)
	tx.releaseLater(ctx)
	return errExpired
}

// repeatIfExpired calls read again after errExpired. Each call must take its own snapshot.
func repeatIfExpired[T any](ctx context.Context, c *Client, read func() ([]T, error)) ([]T, error) {
	p := c.newRetrier("scan")
	for {
		all, err := read()
		if !errors.Is(err, errExpired) {
			return all, err
		}
		if err := p.pause(ctx, conflict, err, 0); err != nil {
			return nil, err
		}
	}
}

// fixStart records that the caller has seen the transaction's start, or data of its snapshot.
func (tx *Tx) fixStart() {
	if !tx.startFixed.Load() {
		tx.startFixed.Store(true)
	}
}
