package etcdstore

import (
	"context"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// Format is the version of a keyspace's entries. It never falls. Package etcdrow lists the versions.
type Format byte

// upgraded reports whether the sequencer renews leases in memory, and gateways rely on its pushes.
func (f Format) upgraded() bool { return f >= etcdrow.UpgradedVersion }

// omitsValues reports whether large deletions omit the previous values.
func (f Format) omitsValues() bool { return f >= etcdrow.OmittedValuesVersion }

// Upgrade is UpgradeTo for the newest format.
func Upgrade(ctx context.Context, kv *client.Client) (changed bool, _ error) {
	return UpgradeTo(ctx, kv, etcdrow.NewestVersion)
}

// UpgradeTo gives a keyspace a format, and reports whether it had an older one. Package etcdupgrade
// says when that is allowed.
//
// Gateways that do not know the format cannot read the entry that it writes, or any later one. So
// they stop serving the keyspace at exactly that position.
func UpgradeTo(ctx context.Context, kv *client.Client, f Format) (changed bool, _ error) {
	err := updateHistory(ctx, kv, func(tx *client.Tx, st *state) error {
		if st.revision == 0 {
			return errNoHistory
		}
		changed = st.format < f
		if !changed {
			return nil
		}

		e := st.nextEntry(tx.StartTS())
		e.format = f
		return putEntry(tx, e)
	})
	return changed && err == nil, err
}

// FormatOf returns the format of a keyspace, or 0 if the keyspace is empty. A copy has the format of
// its original.
func FormatOf(ctx context.Context, kv *client.Client) (f Format, _ error) {
	err := kv.View(ctx, func(tx *client.Tx) error {
		st, err := loadAnyState(ctx, tx)
		if err == nil {
			f = st.format
		}
		return err
	})
	return f, err
}
