package etcdstore

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/flotillakv/flotilla/kv/client"
)

// repairBytes is the size of one transaction that corrects rows.
const repairBytes = 4 << 20

// RebuildOptions configure Rebuild and Repair.
type RebuildOptions struct {
	// RecoveredAt is the keyspace's field in the catalog. Without a recovery, a keyspace that has no
	// history is taken for an unfinished restore. An Undo from before the recovery cannot finish.
	RecoveredAt client.Timestamp

	Force  bool // replaces a history that is missing or unreadable, or that of an unfinished Undo
	DryRun bool

	// TempDir is for sorting the keys of a long journal. The default is that of the system.
	TempDir string
}

// Rebuild runs Repair and Restart. The revision is 0 after a dry run.
func Rebuild(ctx context.Context, kv *client.Client, o RebuildOptions) (revision int64, _ Repairs, _ error) {
	if err := CheckClocks(ctx, kv); err != nil { // Restart would fail, and leave the history suspended
		return 0, Repairs{}, err
	}

	repairs, err := Repair(ctx, kv, o)
	if err == nil && !o.DryRun {
		revision, err = Restart(ctx, kv)
	}
	return revision, repairs, err
}

// Repair makes a keyspace consistent, with the rows and the entries that are left. It reads all
// rows, and does not change an intact keyspace.
//
// Gateways do not serve a damaged keyspace from the first change until Restart, so Repair can be
// repeated after an error. With an error, the result has the repairs that it may have begun.
func Repair(ctx context.Context, kv *client.Client, o RebuildOptions) (Repairs, error) {
	for {
		s, err := takeSurvey(ctx, kv, o)
		if err != nil {
			return Repairs{}, err
		}

		if s.Damaged && !o.DryRun {
			err = s.repair(ctx, kv)
		}
		if !errors.Is(err, client.ErrConflict) {
			return s.Repairs, err
		}
	}
}

// repair writes the survey's changes, and begins a suspended history. It returns
// client.ErrConflict if the survey is out of date.
func (s *survey) repair(ctx context.Context, kv *client.Client) error {
	if !s.HistoryLost {
		if err := s.requireSuspended(ctx, kv); err != nil {
			return err
		}
	}

	if err := s.writeChanges(ctx, kv); err != nil {
		return err
	}

	// A lost history has the origin 0, which is earlier than the true one, and therefore safe.
	revision := max(s.end.revision, s.newestKey, emptyRevision) + 1
	return s.update(ctx, kv, func(tx *client.Tx) error {
		h := history{id: tx.StartTS(), firstEvent: revision, origin: s.history.origin}
		if err := beginFoldedHistory(tx, &state{position: s.end, version: s.version}, h, revision, revision); err != nil {
			return err
		}
		return putSuspended(tx, h)
	})
}

// writeChanges writes the survey's changes in several transactions.
func (s *survey) writeChanges(ctx context.Context, kv *client.Client) error {
	var batch []client.Pair
	size := 0
	flush := func() error {
		err := s.update(ctx, kv, func(tx *client.Tx) error {
			for _, row := range batch {
				if err := setRow(tx, row.Key, row.Value); err != nil {
					return err
				}
			}
			return nil
		})
		batch, size = nil, 0
		return err
	}

	err := s.visitChanges(ctx, func(row, value []byte) error {
		// Without a copy, each value could keep a whole entry in memory.
		batch = append(batch, client.Pair{Key: bytes.Clone(row), Value: bytes.Clone(value)})
		size += rowOverhead + len(row) + len(value)
		if size < repairBytes {
			return nil
		}
		return flush()
	})
	if err != nil || len(batch) == 0 {
		return err
	}
	return flush()
}

// visitChanges visits the survey's changes with their whole values, for which it may read the journal again.
func (s *survey) visitChanges(ctx context.Context, visit func(row, value []byte) error) error {
	digests := make(map[string]uint64) // by row, of the values that are still needed
	for _, row := range slices.Sorted(maps.Keys(s.changes)) {
		if c := s.changes[row]; c.digest != 0 {
			digests[row] = c.digest
		} else if err := visit([]byte(row), c.value); err != nil {
			return err
		}
	}
	if len(digests) == 0 {
		return nil
	}

	return s.visitEntries(s.storedJournal(ctx), func([]byte) {}, func(e *entry) error {
		for _, c := range e.changes {
			if digest, needed := digests[string(c.row)]; !needed || digest != digestOf(c.value) {
				continue
			}

			delete(digests, string(c.row))
			if err := visit(c.row, c.value); err != nil {
				return err
			}
		}
		return nil
	})
}

// requireSuspended suspends a history that gateways or an Undo still use. It then returns
// client.ErrConflict, because they may have written since the survey.
func (s *survey) requireSuspended(ctx context.Context, kv *client.Client) error {
	h := s.history
	switch err := h.checkServable(ctx, kv); {
	case errors.Is(err, errCopied):
		return nil
	case errors.Is(err, errUndoing):
		h = history{id: h.id, firstEvent: s.end.revision, origin: h.origin}
	case err != nil:
		return err
	}

	if err := suspend(ctx, kv, s.tx, h); err != nil {
		return err
	}
	return client.ErrConflict
}

// update commits a transaction, unless the keyspace has changed since the survey.
//
// A round or a fold that began before the suspension may still commit, and so may another Repair.
// Each of them writes one of the rows that are compared here. Writing those rows too makes the
// transactions that are still in progress fail.
func (s *survey) update(ctx context.Context, kv *client.Client, write func(*client.Tx) error) error {
	tx, err := kv.BeginWith(ctx, snapshotIsolation)
	if err != nil {
		return err
	}

	for _, guard := range s.guards {
		value, _, err := tx.Get(ctx, guard.Key)
		if err != nil {
			return err
		}

		_, dropped := s.changes[string(guard.Key)]
		if !bytes.Equal(value, guard.Value) && (value != nil || !dropped) {
			return client.ErrConflict
		}
		if err := setRow(tx, guard.Key, value); err != nil {
			return err
		}
	}

	if err := write(tx); err != nil {
		return err
	}
	return commitAndSettle(ctx, kv, tx)
}

// setRow deletes the row if value is nil.
func setRow(tx *client.Tx, row, value []byte) error {
	if value == nil {
		return tx.Delete(row)
	}
	return tx.Put(row, value)
}
