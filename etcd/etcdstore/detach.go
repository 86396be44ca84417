package etcdstore

import (
	"context"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// DetachLeases makes all keys of a restored copy permanent, before Restart. They keep their revisions.
// The leases remain without keys, and expire as usual. DetachLeases can be repeated after an error.
//
// It does nothing after Restart, because clients may have attached keys since.
func DetachLeases(ctx context.Context, kv *client.Client) error {
	return changeCopy(ctx, kv, rowKey(etcdrow.Bound), func(tx *client.Tx, from []byte) ([]byte, error) {
		return detachSome(ctx, tx, from)
	})
}

// detachSome goes through some of the rows that list the keys of leases, and of the keys' own rows,
// which follow them. It returns the row at which to continue, or nil.
func detachSome(ctx context.Context, tx *client.Tx, from []byte) (next []byte, _ error) {
	size := 0
	for row, err := range tx.Range(ctx, client.Scan{From: from, To: rowKey(etcdrow.Key + 1)}) {
		if err != nil {
			return nil, err
		}
		if size >= importBytes {
			return row.Key, nil
		}

		if err := detach(tx, row); err != nil {
			return nil, err
		}
		size += rowOverhead + len(row.Key) + len(row.Value)
	}
	return nil, nil
}

// detach leaves a row that it cannot decode as it is.
func detach(tx *client.Tx, row client.Pair) error {
	if row.Key[0] == etcdrow.Bound {
		return tx.Delete(row.Key)
	}

	if key, err := parseKey(row.Key, row.Value); err == nil && key.Lease != 0 {
		key.Lease = 0
		return tx.Put(row.Key, key.encode())
	}
	return nil
}
