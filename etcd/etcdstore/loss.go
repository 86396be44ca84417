package etcdstore

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// A keyspace loses acknowledged writes if its disks are replaced by older copies, or in a recovery
// from a lost majority. Its history must not continue then, because clients have seen the lost
// revisions. A Store learns of a loss in three ways:
//
//   - The journal lacks the last entry that the Store has seen, or has another in its place.
//   - The journal ends before the folded position.
//   - The scheduler reports a recovery that is later than the beginning of the history.
//
// It then suspends the history, which stops all other gateways too, also those that start later. Only
// an administrator can end that, so the first two signs count only if a second transaction confirms
// them. Requests wait meanwhile.

const (
	// A round reads the last known entry again, in the scan for the following ones, unless it is
	// larger than rereadBytes. A larger entry is read again only after rereadPause without a
	// successful round. A journal goes back only while its region is down, which takes longer.
	rereadBytes = 8 << 10
	rereadPause = idleInterval * 3 / 2

	// maxCommitLead is more than a commit timestamp can be ahead of the scheduler. It must exceed
	// mostLift of package txn.
	maxCommitLead = 100 * time.Millisecond

	// usualUndo is how long an undo may keep a keyspace out of service before the scheduler is told.
	usualUndo = 15 * time.Second
)

// NoteRecovery takes the keyspace's field RecoveredAt from a catalog.
func (s *Store) NoteRecovery(at client.Timestamp) {
	for {
		known := s.recoveredAt.Load()
		if uint64(at) <= known {
			return
		}
		if s.recoveredAt.CompareAndSwap(known, uint64(at)) {
			s.roundDue.raise()
			return
		}
	}
}

// awaitsRestart reports whether a recovery may have made a history repeat revisions. That includes
// a later history from Create, which takes a keyspace that has lost all its rows for a new one.
func (s *Store) awaitsRestart(h history) bool {
	return h.endedBy(client.Timestamp(s.recoveredAt.Load()))
}

func (h history) endedBy(recovery client.Timestamp) bool {
	return recovery != 0 && (h.id < recovery || h.firstEvent == 0)
}

// Stopped reports whether the Store serves nothing until its keyspace is restored or rebuilt, or
// an Undo has finished.
func (s *Store) Stopped() bool {
	err := s.Head().Err
	return errors.Is(err, errWentBack) || errors.Is(err, errCopied) || errors.Is(err, errDamaged) || errors.Is(err, errUndoing)
}

// AwaitsUndo reports whether the Store has stopped because an Undo has not finished.
func (s *Store) AwaitsUndo() bool { return errors.Is(s.Head().Err, errUndoing) }

// NeedsRepair is like Stopped, but gives an Undo that has just begun the time to finish.
func (s *Store) NeedsRepair() bool {
	last := s.lastResult.Load()
	if s.AwaitsUndo() && last != nil && time.Since(last.ended) < usualUndo {
		return false
	}
	return s.Stopped()
}

// AwaitsRebuild reports whether gateways do not serve a keyspace since a recovery at a time.
func AwaitsRebuild(ctx context.Context, kv *client.Client, recovery client.Timestamp) (bool, error) {
	h, readable, err := readHistory(ctx, kv)
	if err != nil {
		return false, err
	}
	if !readable || h.endedBy(recovery) { // a history that cannot be read may have been lost
		return true, nil
	}

	switch err := h.checkServable(ctx, kv); {
	case errors.Is(err, errCopied): // as after an interrupted rebuild
		return true, nil
	case errors.Is(err, errImporting), errors.Is(err, errUndoing):
		return false, nil
	default:
		return false, err
	}
}

// checkRecoveries asks the scheduler, because NoteRecovery may come a moment after the recovered
// regions respond again. The scheduler records a recovery before it begins.
func (s *Store) checkRecoveries(ctx context.Context, h history) error {
	if s.scheduler != nil {
		own, err := s.kv.Keyspace(ctx)
		if err != nil {
			return err
		}
		catalog, err := s.scheduler.Catalog(ctx)
		if err != nil {
			return err
		}
		if k := catalog.WithID(own.ID); k != nil {
			s.NoteRecovery(client.Timestamp(k.RecoveredAt))
		}
	}

	if s.awaitsRestart(h) {
		return errWentBack
	}
	return nil
}

// checkForLoss returns errWentBack if a state that was just loaded lacks acknowledged writes. It
// also sets st.lastEntry.
func (r *rounds) checkForLoss(ctx context.Context, tx *client.Tx, last, st *state) (err error) {
	if st.lastEntry == nil {
		if st.lastEntry, err = entryBefore(ctx, tx, st.position); err != nil {
			return err
		}
	}
	if last != nil {
		if err := checkContinues(ctx, tx, last, st.base.history, st.lastEntry); err != nil {
			return err
		}
	}
	return r.checkRecoveries(ctx, st.base.history)
}

// beginConfirmation returns a transaction that sees every entry that was committed before a
// suspicious snapshot was taken. That snapshot can lack such an entry for two harmless reasons:
//
//   - A leader whose machine was paused has not noticed that it is deposed. No commit succeeds through
//     that leader, so the client finds the new one by committing a lock at the journal's end.
//   - A reader whose clock is ahead has moved the entry's commit timestamp into the future.
func (s *Store) beginConfirmation(ctx context.Context, suspicious client.Timestamp) (*client.Tx, error) {
	err := s.kv.UpdateWith(ctx, snapshotIsolation, func(tx *client.Tx) error {
		_, _, err := tx.GetForUpdate(ctx, rowKey(etcdrow.Turn))
		return err
	})
	if err != nil {
		return nil, err
	}
	return s.beginFrom(ctx, client.TimestampOf(suspicious.Time().Add(maxCommitLead)))
}

// beginFrom returns a transaction that starts at or after a timestamp. That can take seconds even for
// a near timestamp, because timestamps stand still after an election among the schedulers.
// After a step back of the date they stand still for much longer, and the caller must start again.
func (s *Store) beginFrom(ctx context.Context, least client.Timestamp) (*client.Tx, error) {
	for began := s.expiry.now(); s.expiry.now().Sub(began) < 2*maxTimestampLead; time.Sleep(waitingInterval) {
		tx, err := s.kv.BeginWith(ctx, snapshotIsolation)
		if err != nil || tx.StartTS() >= least {
			return tx, err
		}
	}
	return nil, errStalled
}

// entryBefore returns the journal's last entry, which must lead to end.
func entryBefore(ctx context.Context, tx *client.Tx, end position) (*entry, error) {
	journal := journalReader{tx: tx}
	from, err := journal.find(ctx, math.MaxInt64)
	if err != nil {
		return nil, err
	}

	for e, err := range journal.entries(ctx, from) {
		if err != nil || e.to == end {
			return e, err
		}
	}
	return nil, errWentBack
}

// checkContinues returns errWentBack unless the newest entry in the snapshot of tx follows from an
// earlier state. Positions alone do not show that: a gateway that has started after the loss
// may have written as many entries as were lost.
func checkContinues(ctx context.Context, tx *client.Tx, earlier *state, h history, newest *entry) error {
	switch {
	case newest.to.revision < earlier.revision:
		return errWentBack
	case h != earlier.base.history:
		return nil
	}

	known := earlier.lastEntry
	value, found, err := tx.Get(ctx, journalRow(known.from))
	if err != nil {
		return err
	}

	trimmed := !found && newest.to.index > earlier.index && known.from.revision <= newest.compacted
	if trimmed || startOfEntry(value) == known.start {
		return nil
	}
	return errWentBack
}

// startOfEntry returns the field start from the first row of an entry, or 0 if that is damaged.
func startOfEntry(value []byte) client.Timestamp {
	var parts, revision, history, start int64
	encoded, _ := parseRowValue(value, &parts)
	_, _ = parseAnyVersion(encoded, &revision, &history, &start)
	return client.Timestamp(start)
}

// mayHaveBeenDown reports whether the journal's region can have restarted since the last round.
func (r *rounds) mayHaveBeenDown() bool { return time.Since(r.caughtUp) > rereadPause }

// suspend commits a transaction that has read a history, and keeps all gateways from serving that.
func suspend(ctx context.Context, kv *client.Client, tx *client.Tx, h history) error {
	if err := putSuspended(tx, h); err != nil {
		return err
	}
	return commitAndSettle(ctx, kv, tx)
}

// putSuspended is like putAsCopy, and marks the row. A standby's rows are all copies, so only the mark
// tells its promotion that the source has stopped serving them.
func putSuspended(tx *client.Tx, h history) error {
	h.suspended = true
	return putAsCopy(tx, h)
}

// putAsCopy writes a history with another id. The row then looks like a copy, which no release serves.
func putAsCopy(tx *client.Tx, h history) error {
	h.id--
	return tx.Put(rowKey(etcdrow.History), h.encode())
}

// explainLoss replaces the errors that have a recovery as their likely cause.
func (s *Store) explainLoss(err error, h history) error {
	if (errors.Is(err, errNoHistory) || errors.Is(err, errCopied)) && s.awaitsRestart(h) {
		return errWentBack
	}
	return err
}
