package etcdstore

import (
	"context"
	"errors"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

// An entry takes a transaction if it is too large for an Appender, or if the writer has none: while
// others write to the journal, after a rejection, and if the journal's end spans two regions. The
// transaction conflicts with any entry that its state lacks, even with one that is trimmed by now.

// snapshotIsolation is the isolation of this package's transactions. Writers of a journal exclude each
// other by the rows that they write or get for update. Locks on all other rows that they have read
// would make the sequencer conflict with folds and trims.
var snapshotIsolation = client.TxOptions{SnapshotIsolation: true}

// prepareCommit follows a round, and returns the state for that round's transaction.
func (w *writer) prepareCommit(ctx context.Context) (*state, error) {
	// In this order, the state has all entries that the transaction could read.
	w.observeRound()
	st := w.current.Load()
	if st == nil {
		return nil, errStalled
	}

	// The next sequencer's first entry then conflicts with this one. Otherwise a store that was paused
	// could commit a write long after its gateway has reported an unknown outcome.
	if w.replica != nil {
		defer w.watchForStall(writerLoop)(nil)
		if w.replica.Confirm(ctx) != nil {
			return nil, errMoved
		}
	}
	return st, nil
}

// write commits the first writes in the transaction of the last round, and returns those that need
// another step.
//
// Even a write that has changed nothing gets its response only after the commit, because it may have
// read the changes of the writes before it.
func (w *writer) write(ctx context.Context, st *state, writes []*write) (rest []*write, _ error) {
	// The state may have entries that the round's snapshot lacks.
	finished := w.watchForStall(writerLoop)
	next, err := w.beginFrom(ctx, w.committedAt)
	finished(nil)
	if err != nil {
		return writes, err
	}
	w.mustCommit = false

	stopClaiming := w.turn.keep(ctx, w.kv)
	b := newBatch(st, next.StartTS(), w.nextVersion(st))
	taken, evaluated := b.take(writes), time.Now()
	w.expiry.noteWait(evaluated.Sub(b.entry.arrived))
	if !b.hasChanges() {
		stopClaiming()
		w.turn.giveUp(ctx, w.kv)
		return append(w.finishUnchanged(ctx, st, writes[:taken]), writes[taken:]...), nil
	}

	b.entry.encoded = b.entry.encode()
	err = w.commit(ctx, w.lastRound.tx, b)
	stopClaiming()
	return append(w.finishCommit(ctx, b, evaluated, writes[:taken:taken], err), writes[taken:]...), nil
}

// commitLarge commits a batch that is too large for its Appender, and returns the writes that need
// another step.
func (w *writer) commitLarge(ctx context.Context, f *flight) (rest []*write) {
	w.pipeline.drain()

	// As long as the Appender has its lease, the journal has exactly the entries before the batch.
	tx, err := w.kv.BeginWith(ctx, snapshotIsolation)
	if err != nil || !f.appender.Leased() {
		w.mustCommit = true
		return f.writes
	}
	return w.finishCommit(ctx, f.batch, f.proposed, f.writes, w.commit(ctx, tx, f.batch))
}

// finishCommit responds to the writes of a batch, or returns them after a conflict.
func (w *writer) finishCommit(ctx context.Context, b *batch, evaluated time.Time, writes []*write, err error) (rest []*write) {
	w.expiry.noteDelay(time.Since(evaluated))

	switch {
	case err == nil:
		w.turn.won(ctx, w.kv)
	case errors.Is(err, client.ErrConflict):
		w.totals.conflicts.Add(1)
		if evaluated.Sub(b.entry.arrived) >= slowEvaluation {
			w.turn.claimAtNextLoss()
		}
		w.turn.lost(ctx, w.kv, b.entry.start, w.lastRound.took+time.Since(b.entry.arrived))
		w.writeDue.raise() // a claim must end, also if the callers give up
		return writes
	default:
		w.expiry.noteOutage()
		w.roundDue.raise() // the entry may have been written
	}

	finishWrites(writes, err)
	return nil
}

// finishUnchanged responds to the writes of a batch that needs no commit. Without one, only a round
// that has begun after a write's arrival proves that it has not seen an outdated state.
func (w *writer) finishUnchanged(ctx context.Context, st *state, writes []*write) (rest []*write) {
	for _, write := range writes {
		if _, repeated := write.err.(overLimit); repeated || write.afterRound < w.lastRound.number {
			close(write.done)
		} else {
			rest = append(rest, write)
		}
	}
	if len(rest) == 0 {
		return nil
	}

	if w.rounds.round(ctx) != nil || w.lastPublished().lastEntry != st.lastEntry {
		return rest
	}
	finishWrites(rest, nil)
	return nil
}

// commit writes and publishes a batch. It returns client.ErrConflict only if the entry has certainly
// not been written, and never will be.
func (w *writer) commit(ctx context.Context, tx *client.Tx, b *batch) error {
	if w.replica != nil && !w.replica.Leads() { // the keyspace may have been disabled during the evaluation
		return errMoved
	}

	e := b.entry
	w.kv.Internal().CommitAfter(tx, max(e.start, tx.StartTS()))
	if err := errors.Join(putEncoded(tx, e.from, e.encoded), w.turn.end(tx)); err != nil {
		return err
	}
	w.lastWritten.Store(e)

	finished := w.watchForStall(writerLoop)
	err := w.withBriefLocks(tx, func() error { return commitAndSettle(ctx, w.kv, tx) })
	finished(nil) // a commit that has failed says nothing about the next one
	if err != nil {
		return err
	}
	w.committedAt = max(w.committedAt, tx.CommitTS()) // a transaction that had to be settled has none

	// During a slow commit the journal may have gone back. Only a round that starts from the state
	// before the entry can notice that. If that round fails for another reason, the next one will.
	if err := w.rounds.roundUnlessRecent(ctx); isUnservable(err) {
		return &client.OutcomeUnknown{Op: "write", Cause: err}
	} else if err == nil {
		w.publishOwn(b)
	}
	return nil
}

// commitAndSettle commits a transaction, and tries to find out an unknown outcome.
func commitAndSettle(ctx context.Context, kv *client.Client, tx *client.Tx) error {
	err := tx.Commit(ctx)
	if !client.IsOutcomeUnknown(err) {
		return err
	}

	committed, err := kv.Settle(ctx, err)
	if err == nil && committed == 0 {
		return client.ErrConflict
	}
	return err
}
