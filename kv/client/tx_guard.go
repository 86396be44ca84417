package client

import (
	"bytes"
	"context"
	"slices"
)

// LockWrites locks the keys that a pessimistic transaction has written or must protect, so that its
// commit waits for no other transaction. It fails if the transaction has written or locked the key
// guard.
func (internals) LockWrites(ctx context.Context, tx *Tx, guard []byte) error {
	const op = "guarded write"
	if err := tx.checkWritable(op); err != nil {
		return err
	}
	guard = tx.keys.Whole(guard)
	if tx.hasWritten(guard) {
		return refused(op, "the transaction writes or locks the lock's own key; keep the data in other keys")
	}
	if tx.onlyReads() { // the guard's lock must not turn a reader into a writer
		tx.forgetReads()
	}

	items, err := tx.itemsToCommit()
	if err != nil {
		return err
	}

	// The function may have read the guard, for example in a scan, and renewals commit that key all the
	// time. The caller compares its newest value, so an earlier read of it must cause no conflict.
	items = slices.DeleteFunc(items, func(it item) bool { return bytes.Equal(it.key, guard) })
	if err := tx.lockOrAbort(ctx, items); err != nil {
		return err
	}
	tx.locker.read = readSet{} // every other key that matters is locked
	return nil
}

// lockOrAbort locks items before the commit. After a conflict or deadlock, UpdateWith runs again.
func (tx *Tx) lockOrAbort(ctx context.Context, items []item) error {
	err := tx.locker.lockAll(ctx, items)
	if mayRunAgain(err) {
		tx.aborted = err
	}
	return err
}
