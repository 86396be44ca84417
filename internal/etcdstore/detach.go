package etcdstore

import (
	"context"
	"errors"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// DetachLeases makes all keys of a restored copy permanent, before Restart. They keep their revisions.
// The leases remain without keys, and expire as usual. DetachLeases can be repeated after an error.
//
// It does nothing after Restart, because clients may have attached keys since.
func DetachLeases(ctx context.Context, kv *client.Client) error {
	for from := rowKey(etcdrow.Bound); from != nil; {
		var next []byte
		err := updateHistory(ctx, kv, func(tx *client.Tx, st *state) (err error) {
			next = nil
			if st.revision == 0 {
				return errNoHistory
			}
			if err := st.base.history.checkServable(ctx, kv); !errors.Is(err, errCopied) {
				return err
			}

			// The rows change without an entry in the journal, so no Store may begin to serve them.
			if err := expectHistory(ctx, tx.GetForUpdate, st.base.history.id); err != nil {
				return err
			}

			// The entries that are not folded would attach their keys again.
			if len(st.entries) > 0 {
				next = from
				entries := firstToFold(st.entries)
				return errors.Join(putChanges(tx, entries), putFolded(tx, entries[len(entries)-1]))
			}

			next, err = detachSome(ctx, tx, from)
			return err
		})
		if err != nil {
			return err
		}
		from = next
	}
	return nil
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

	if key, err := decodeKeyValue(row.Key, row.Value); err == nil && key.Lease != 0 {
		key.Lease = 0
		return tx.Put(row.Key, encodeKeyValue(key))
	}
	return nil
}
