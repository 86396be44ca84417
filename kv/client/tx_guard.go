package client

import (
	"context"

	"github.com/flotillakv/flotilla/kv/client/internal/txhook"
)

func init() {
	txhook.LockWrites = func(ctx context.Context, tx any, guard []byte) error {
		return tx.(*Tx).lockWrites(ctx, guard)
	}
}

// lockWrites implements [txhook.LockWrites].
func (tx *Tx) lockWrites(ctx context.Context, guard []byte) error {
	const op = "guarded write"
	if err := tx.checkWritable(op); err != nil {
		return err
	}
	if _, written := tx.written(tx.keys.Whole(guard)); written {
		return refused(op, "the transaction writes or locks the lock's own key; keep the data in other keys")
	}

	return tx.lockOrAbort(ctx, tx.itemsToCommit())
}

// lockOrAbort locks items before the commit. After a conflict or deadlock, UpdateWith runs again.
func (tx *Tx) lockOrAbort(ctx context.Context, items []item) error {
	err := tx.locker.lockAll(ctx, items)
	if mayRunAgain(err) {
		tx.aborted = err
	}
	return err
}
