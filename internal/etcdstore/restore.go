package etcdstore

import (
	"context"
	"errors"

	"github.com/flotillakv/flotilla/kv/client"
)

// CheckUnused returns an error for which IsUsed is true, unless the keyspace is empty or has only
// the rows that Create has written.
func CheckUnused(ctx context.Context, kv *client.Client) error {
	return updateHistory(ctx, kv, func(_ *client.Tx, st *state) error { return checkVacant(ctx, kv, st) })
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

// Vacate undoes Create, so that a restore finds the keyspace empty. It fails like CheckUnused.
func Vacate(ctx context.Context, kv *client.Client) error {
	return updateHistory(ctx, kv, func(tx *client.Tx, st *state) error {
		if err := checkVacant(ctx, kv, st); err != nil || st.revision == 0 {
			return err
		}

		for row, err := range tx.Range(ctx, client.Scan{KeyOnly: true}) {
			if err != nil {
				return err
			}
			if len(row.Key) == 0 || row.Key[0] < foldPrefix || row.Key[0] >= endPrefix {
				return errForeignKeys
			}
			if err := tx.Delete(row.Key); err != nil {
				return err
			}
		}

		// This conflicts with the entry of a round in progress. Later rounds find no history.
		return tx.Delete(journalRow(st.position))
	})
}

// IsUsed reports whether CheckUnused or Vacate has failed because the keyspace has data.
func IsUsed(err error) bool { return errors.Is(err, errInUse) || errors.Is(err, errForeignKeys) }

// IsRoot reports whether a key is that of the row without which Restart fails. A copy writes it last.
func IsRoot(key []byte) bool { return len(key) == 1 && key[0] == historyPrefix }

// IsIncomplete reports whether Restart has failed because the creation, the import or the restore
// of the keyspace has not finished.
func IsIncomplete(err error) bool {
	return errors.Is(err, errNoHistory) || errors.Is(err, errImporting) || errors.Is(err, errForeignKeys)
}
