package client

import (
	"context"
	"fmt"
)

// DeleteRange removes the keys in [from, to) when the transaction commits, including those that the
// transaction has put, and returns their number. An empty to means no upper bound, but one of the
// bounds must not be empty. [Prefix] returns the bounds for a prefix.
//
// It scans the keys, and deletes each. So a key that another transaction inserts in the meantime is a
// conflict. With TxOptions.SnapshotIsolation, that key remains instead.
//
// A range can have 100,000 keys, which together have up to 16 MiB. Beyond that, DeleteRange deletes
// nothing and returns [*Refused]. [TxnKeys.DeletePrefix] has no limit, but is not atomic.
func (tx *Tx) DeleteRange(ctx context.Context, from, to []byte) (deleted int, err error) {
	const op = "delete range"
	if err := tx.checkWritable(op); err != nil {
		return 0, err
	}
	if len(from) == 0 && len(to) == 0 {
		return 0, refused(op, "both bounds are empty, which would delete all keys")
	}

	var keys [][]byte
	size := 0
	for pair, err := range tx.Range(ctx, Scan{From: from, To: to, KeyOnly: true}) {
		if err != nil {
			return 0, err
		}
		size += len(pair.Key)
		if len(keys) == maxReadKeys || size > maxReadKeyBytes {
			return 0, refused(op, fmt.Sprintf("a transaction can delete a range of %d keys, of %d MiB in all; "+
				"divide the range, or use Client.Txn().DeletePrefix", maxReadKeys, maxReadKeyBytes>>20))
		}
		keys = append(keys, pair.Key)
	}

	for _, key := range keys {
		if err := tx.Delete(key); err != nil {
			return 0, err
		}
	}
	return len(keys), nil
}
