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

	err := tx.locker.lockAll(ctx, tx.itemsToCommit())
	if mayRunAgain(err) {
		tx.aborted = err
	}
	return err
}
