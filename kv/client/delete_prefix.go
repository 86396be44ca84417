package client

import (
	"cmp"
	"context"
	"slices"

	"github.com/flotillakv/flotilla/internal/base"
)

// deletePrefixKeys is the number of keys in one transaction of DeletePrefix.
const deletePrefixKeys = 4096

// DeletePrefix removes the keys that begin with a prefix, which must not be empty. It returns their
// number and the last commit timestamp, also after an error.
//
// It takes one transaction for each 4,096 keys, so it is atomic only up to that number. A key that
// is created during the call may remain, unless its transaction also writes or locks one of the keys
// that the deletion has found. So up to that number, a key that is renamed does not escape. If new
// keys keep changing before the call can lock them, it fails when Options.Budget ends.
func (k TxnKeys) DeletePrefix(ctx context.Context, prefix []byte) (deleted int, last Timestamp, _ error) {
	if k.client.pair != nil { // the other site may still have the keys that this call has deleted
		err := onSite(ctx, k.client, func(c *Client) error {
			n, commit, err := c.Txn().DeletePrefix(ctx, prefix)
			deleted, last = deleted+n, cmp.Or(commit, last)
			return err
		})
		return deleted, last, err
	}
	if len(prefix) == 0 {
		return 0, 0, refused("delete prefix", "the prefix is empty, which would delete all keys")
	}

	scan := Prefix(prefix)
	scan.KeyOnly, scan.Limit = true, deletePrefixKeys
	for {
		var keys [][]byte
		// A steady stream of inserts would keep a serializable deletion from committing.
		commit, err := k.update(ctx, TxOptions{SnapshotIsolation: true}, func(tx *Tx) (err error) {
			keys, err = tx.deleteScanned(ctx, scan)
			return err
		})
		if err != nil || len(keys) == 0 {
			return deleted, last, err
		}

		deleted, last = deleted+len(keys), commit
		if len(keys) < scan.Limit {
			return deleted, last, nil
		}
		scan.From = base.NextKey(keys[len(keys)-1])
	}
}

// deleteScanned deletes and returns the keys that s selects.
func (tx *Tx) deleteScanned(ctx context.Context, s Scan) ([][]byte, error) {
	find := tx.scanKeys
	if tx.locker != nil {
		find = tx.scanAndLockKeys
	}
	keys, err := find(ctx, s)
	if err != nil {
		return nil, err
	}

	for _, key := range keys {
		if err := tx.Delete(key); err != nil {
			return nil, err
		}
	}
	return keys, nil
}

func (tx *Tx) scanKeys(ctx context.Context, s Scan) (keys [][]byte, _ error) {
	for pair, err := range tx.Range(ctx, s) {
		if err != nil {
			return nil, err
		}
		keys = append(keys, pair.Key)
	}
	return keys, nil
}

// scanAndLockKeys locks the keys that s selects at some moment, none of which has changed since.
//
// If a key changes between a scan and its lock, the writer may also have added keys, so the scan is
// repeated at a new timestamp. The transaction keeps its locks meanwhile. If it ran again instead,
// a key that changes all the time would keep it from committing.
func (tx *Tx) scanAndLockKeys(ctx context.Context, s Scan) ([][]byte, error) {
	c, l := tx.client, tx.locker
	p := c.newRetrier("delete prefix")
	for at := tx.start; ; {
		snapshot := &Tx{client: c, keys: tx.keys, start: at, past: true} // the locks wait for overdue keys
		keys, err := snapshot.scanKeys(ctx, s)
		if err != nil || len(keys) == 0 {
			return nil, err
		}

		items := newBatch(tx.keys, keys, nil).items
		if err := tx.lockOrAbort(ctx, items); err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(items, func(it item) bool { return it.forUpdate > at }) {
			// The primary key may be one of an earlier scan. The commit must include it all the same.
			l.held[string(l.primary)] = heldLock{forUpdate: l.held[string(l.primary)].forUpdate, unwritten: true}
			tx.buffer(keyRow(l.primary))
			return keys, nil
		}

		l.newKeys = true
		if err := p.hop(ctx, ErrConflict); err != nil {
			return nil, err
		}
		if at, err = c.timestamp(ctx); err != nil {
			return nil, err
		}
	}
}
