package etcdstore

import (
	"bytes"
	"context"
	"errors"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// placeholder is the value of the fold row from Vacate until the restore loads the backup's own.
var placeholder = rowValue(nil)

// IsPlaceholder reports whether a row is the one that Vacate leaves.
func IsPlaceholder(key, value []byte) bool {
	return len(key) == 1 && key[0] == etcdrow.Fold && bytes.Equal(value, placeholder)
}

// CheckUnused returns an error for which IsUsed is true, unless the keyspace is empty or has only
// the rows that Create or Vacate has written.
func CheckUnused(ctx context.Context, kv *client.Client) error {
	return unlessVacated(ctx, kv, func(_ *client.Tx, st *state) error { return checkVacant(ctx, kv, st) })
}

// unlessVacated is like updateHistory, but does nothing if the placeholder is the only row.
func unlessVacated(ctx context.Context, kv *client.Client, update func(*client.Tx, *state) error) error {
	if err := updateHistory(ctx, kv, update); !errors.Is(err, errRestoring) {
		return err
	}
	return nil
}

func checkVacant(ctx context.Context, kv *client.Client, st *state) error {
	switch {
	case st.revision == 0:
		return nil
	case st.base.history.firstEvent == unfinished:
		return errInUse
	}
	return checkUnused(ctx, kv, st)
}

// Vacate reserves a keyspace for a restore. It leaves only a placeholder, which makes Create and
// BeginImport fail. They write the same row, so those in progress fail too. Vacate fails like
// CheckUnused.
func Vacate(ctx context.Context, kv *client.Client) error {
	return unlessVacated(ctx, kv, func(tx *client.Tx, st *state) error {
		if err := checkVacant(ctx, kv, st); err != nil {
			return err
		}

		for row, err := range tx.Range(ctx, client.Scan{KeyOnly: true}) {
			if err != nil {
				return err
			}
			if len(row.Key) == 0 || row.Key[0] < etcdrow.Fold || row.Key[0] >= etcdrow.End {
				return errForeignKeys
			}
			if err := tx.Delete(row.Key); err != nil {
				return err
			}
		}

		// The deletion conflicts with the entry of a round in progress. Later rounds find no history.
		return errors.Join(tx.Delete(journalRow(st.position)), tx.Put(rowKey(etcdrow.Fold), placeholder))
	})
}

// IsUsed reports whether CheckUnused or Vacate has failed because the keyspace has data.
func IsUsed(err error) bool { return errors.Is(err, errInUse) || errors.Is(err, errForeignKeys) }

// IsRoot reports whether a key is that of the row without which Restart fails. A copy writes it last.
func IsRoot(key []byte) bool { return len(key) == 1 && key[0] == etcdrow.History }

// IsIncomplete reports whether Restart has failed because the creation, the import, the restore
// or an undo of the keyspace has not finished.
func IsIncomplete(err error) bool {
	return errors.Is(err, errNoHistory) || errors.Is(err, errImporting) || errors.Is(err, errUndoing) ||
		errors.Is(err, errRestoring) || errors.Is(err, errForeignKeys)
}
