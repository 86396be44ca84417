package etcdstore

import (
	"context"

	"github.com/flotillakv/flotilla/kv/client"
)

// Upgrade lets the keyspace's sequencer renew leases in memory, and gateways rely on its pushes. It
// reports whether that was not yet so.
//
// Gateways that know no sequencer cannot read the entry that it writes, or any later one. So they
// stop serving the keyspace at exactly that position.
func Upgrade(ctx context.Context, kv *client.Client) (changed bool, _ error) {
	err := updateHistory(ctx, kv, func(tx *client.Tx, st *state) error {
		if st.revision == 0 {
			return errNoHistory
		}
		changed = !st.upgraded
		if !changed {
			return nil
		}

		e := st.nextEntry(tx.StartTS())
		e.upgraded = true
		return putEntry(tx, e)
	})
	return changed && err == nil, err
}

// IsUpgraded reports whether Upgrade has been called for the keyspace, or for its original.
func IsUpgraded(ctx context.Context, kv *client.Client) (upgraded bool, _ error) {
	err := kv.View(ctx, func(tx *client.Tx) error {
		st, err := loadAnyState(ctx, tx)
		upgraded = err == nil && st.upgraded
		return err
	})
	return upgraded, err
}
