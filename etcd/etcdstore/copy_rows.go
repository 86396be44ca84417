package etcdstore

import (
	"context"
	"errors"
	"time"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// copyReserve covers the time from renewCopiedLeases until gateways serve the copy.
const copyReserve = time.Minute

// changeCopy changes the rows of a copy that no gateway serves, in as many transactions as that
// takes. Each call of change begins at a row, and returns the row at which to continue, or nil.
// changeCopy does nothing after Restart.
func changeCopy(ctx context.Context, kv *client.Client, from []byte, change func(*client.Tx, []byte) ([]byte, error)) error {
	for from != nil {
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

			// The entries that are not folded would undo the change.
			if len(st.entries) > 0 {
				next = from
				entries := firstToFold(st.entries)
				return errors.Join(putChanges(tx, entries), putFolded(tx, entries[len(entries)-1]))
			}

			next, err = change(tx, from)
			return err
		})
		if err != nil {
			return err
		}
		from = next
	}
	return nil
}

// renewCopiedLeases gives every lease of a copy its full time to live again, before Restart. The holders
// could not renew their leases there. The call can be repeated, also after Restart.
// REQUIRES: no gateway has served the copy, and none does so before the next Restart.
func renewCopiedLeases(ctx context.Context, kv *client.Client) error {
	// The history of an earlier Restart becomes a copy again.
	err := updateHistory(ctx, kv, func(tx *client.Tx, st *state) error {
		if st.revision == 0 || st.base.history.checkServable(ctx, kv) != nil {
			return nil
		}
		return putAsCopy(tx, st.base.history)
	})
	if err != nil {
		return err
	}

	return changeCopy(ctx, kv, rowKey(etcdrow.Lease), func(tx *client.Tx, from []byte) ([]byte, error) {
		return renewSome(ctx, tx, from)
	})
}

// renewSome leaves out revoked leases, and rows that it cannot decode. Each deadline gets a reserve, for
// which the first sequencer counts the time to live from the beginning of its own term.
func renewSome(ctx context.Context, tx *client.Tx, from []byte) (next []byte, _ error) {
	const leasesAtOnce = 2048

	count, now := 0, millisecondsOf(tx.StartTS())
	for row, err := range tx.Range(ctx, client.Scan{From: from, To: rowKey(etcdrow.Lease + 1)}) {
		if err != nil {
			return nil, err
		}
		if count++; count > leasesAtOnce {
			return row.Key, nil
		}

		last, err := decodeLease(row.Value)
		if err != nil || !last.live() {
			continue
		}
		renewed := last
		renewed.deadline = now + 1000*last.ttl + copyReserve.Milliseconds()
		value := renewed.encode()
		if err := errors.Join(tx.Delete(last.dueRow()), tx.Put(row.Key, value), tx.Put(renewed.dueRow(), value)); err != nil {
			return nil, err
		}
	}
	return nil, nil
}
