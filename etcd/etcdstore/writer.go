package etcdstore

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

// snapshotIsolation is the isolation of this package's transactions. Writers of a journal exclude each
// other by the rows that they write or get for update. Locks on all other rows that they have read
// would make the sequencer conflict with folds and trims.
var snapshotIsolation = client.TxOptions{SnapshotIsolation: true}

const (
	waitingInterval = 5 * time.Millisecond // between two attempts while writes are held back

	// busyInterval is how often rounds run beside the commits of a sequencer. They find the claims of
	// other writers, and a suspended history.
	busyInterval = 100 * time.Millisecond

	// timestampLife limits how far the timestamp of a commit is behind its real time.
	timestampLife = 50 * time.Millisecond

	// maxTailBytes is the size of a state at which writes wait for a fold.
	maxTailBytes = 64 << 20

	// maxUrgentTailBytes is the same for renewals and changes of term. They must not wait for the fold
	// of the large entries that a dead sequencer has left.
	maxUrgentTailBytes = maxTailBytes * 7 / 4
)

// writer is the loop that extends the journal. The package comment has its steps.
type writer struct {
	*Store
	rounds *rounds

	lastRound *roundResult
	mustScan  bool // the next step begins with a round
	turn      turn
	gathering gathering
	unfolded  int // bytes that it has written since it last asked for a fold

	// unused is the transaction of the next commit. When it began, the journal had no entry that the
	// current state lacks. So it conflicts with any such entry, even with one that is trimmed by now.
	unused *client.Tx

	ahead       *pendingBegin // requested during the last commit
	lastEntry   *entry
	committedAt client.Timestamp // of lastEntry
}

// pendingBegin has a transaction once done is closed, or nil after an error.
type pendingBegin struct {
	requested time.Time
	done      chan struct{}
	tx        *client.Tx
}

func (w *writer) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.writeDue:
		}

		w.gathering.pause(&w.queue)
		if held, err := w.step(ctx); err != nil {
			time.Sleep(failurePause)
		} else if held {
			time.Sleep(waitingInterval)
		}
		if w.queue.hasWrites() {
			w.writeDue.raise()
		}
	}
}

// step commits as many waiting writes as one entry takes, and reports whether it has held them back.
func (w *writer) step(ctx context.Context) (held bool, _ error) {
	if !w.queue.hasWrites() && !w.turn.isClaiming() {
		return false, nil
	}

	st, err := w.prepare(ctx)
	if err != nil {
		return false, w.fail(err)
	}

	if !w.sequences(st) {
		w.queue.reject(errMoved, func(write *write) bool { return !w.mayWrite(st, write.origin) })
	}
	if !w.queue.hasWrites() {
		w.turn.giveUp(ctx, w.kv)
		return false, nil
	}

	take, full := w.queue.takeWrites, st.size >= maxTailBytes
	if full && st.size < maxUrgentTailBytes && w.queue.hasUrgentWrites() {
		take, full = w.queue.takeUrgentWrites, false
	}
	if full || w.turn.belongsToAnother() {
		w.queue.reject(context.Canceled, func(write *write) bool { return write.ctx.Err() != nil })
		return true, nil
	}

	next, err := w.beginAfter(ctx, st)
	if err != nil {
		return false, w.fail(err)
	}

	w.queue.putBack(w.write(ctx, st, next, take()))
	return false, nil
}

// fail ends the waiting writes. Of those, only the ones that preceded the last round have had their
// attempt.
func (w *writer) fail(err error) error {
	w.expiry.noteOutage()
	w.mustScan = true
	attempted := w.totals.rounds.Load()
	w.queue.reject(err, func(write *write) bool { return write.afterRound < attempted })
	return err
}

// prepare returns the state for the next entry, and sets w.unused. A sequencer that has had the
// journal to itself assumes that its state is the latest. Its commit fails if that is wrong.
func (w *writer) prepare(ctx context.Context) (*state, error) {
	st := w.current.Load()
	alone := w.sequences(st) && !w.hasOtherWriters(st) && w.turn.claim == nil && !w.rounds.mustLoad(st)

	scan := w.rounds.round
	if alone && !w.mustScan && w.unused != nil {
		scan = w.rounds.roundUnlessRecent
	}
	if err := scan(ctx); err != nil {
		return nil, err
	}
	w.mustScan = false

	if r := w.lastResult.Load(); r != w.lastRound {
		w.lastRound, w.unused = r, r.tx
		w.turn.observe(r.claim)
	} else if time.Since(r.ended) > busyInterval && r.number == w.totals.rounds.Load() {
		w.roundDue.raise()
	}

	// In this order, the state has all entries that w.unused could read.
	if st = w.current.Load(); st == nil {
		return nil, errStalled
	}
	return st, nil
}

// beginAfter returns a recent transaction whose snapshot has all entries of a state.
func (w *writer) beginAfter(ctx context.Context, st *state) (*client.Tx, error) {
	defer w.watchForStall(writerLoop)(nil)

	ahead := w.ahead
	w.ahead = nil
	if st.lastEntry != w.lastEntry {
		return w.kv.BeginWith(ctx, snapshotIsolation)
	}

	if ahead != nil && time.Since(ahead.requested) < timestampLife {
		<-ahead.done
		if ahead.tx != nil && ahead.tx.StartTS() >= w.committedAt {
			return ahead.tx, nil
		}
	}
	return w.beginFrom(ctx, w.committedAt) // the commit may be ahead of the scheduler
}

func (w *writer) beginAhead(ctx context.Context) {
	ahead := &pendingBegin{requested: time.Now(), done: make(chan struct{})}
	w.ahead = ahead
	go func() {
		defer close(ahead.done)
		ahead.tx, _ = w.kv.BeginWith(ctx, snapshotIsolation) // beginAfter tries again
	}()
}

// write commits the first writes above the start of next, and returns those that need another step.
//
// Even a write that has changed nothing gets its response only after the commit, because it may have
// read the changes of the writes before it.
func (w *writer) write(ctx context.Context, st *state, next *client.Tx, writes []*write) (rest []*write) {
	if len(writes) == 0 {
		return nil
	}
	oldest := slices.MinFunc(writes, func(a, b *write) int { return a.queued.Compare(b.queued) })
	w.expiry.noteWait(time.Since(oldest.queued))

	stopClaiming := w.turn.keep(ctx, w.kv)
	b := newBatch(st, next.StartTS())
	taken, evaluated := b.take(writes), time.Now()
	w.expiry.noteWait(evaluated.Sub(b.entry.arrived))
	if len(b.entry.changes) == 0 && b.compacted == st.compacted {
		stopClaiming()
		w.turn.giveUp(ctx, w.kv)
		return append(w.finishUnchanged(ctx, st, writes[:taken]), writes[taken:]...)
	}

	err := w.commit(ctx, st, b)
	w.expiry.noteDelay(time.Since(evaluated))
	stopClaiming()

	switch {
	case err == nil:
		w.unused = next
		w.turn.won(ctx, w.kv)
		if b.entry.size < batchBytes/2 { // a larger entry has no room for as many more
			w.gathering.noteCommit(time.Since(b.entry.arrived), len(writes)+w.queue.waitingWrites())
		}
	case errors.Is(err, client.ErrConflict):
		w.totals.conflicts.Add(1)
		if evaluated.Sub(b.entry.arrived) >= slowEvaluation {
			w.turn.claimAtNextLoss()
		}
		w.turn.lost(ctx, w.kv, next.StartTS(), w.lastRound.took+time.Since(b.entry.arrived))
		w.writeDue.raise() // a claim must end, also if the callers give up
		return writes
	default:
		w.expiry.noteOutage()
		w.roundDue.raise() // the entry may have been written
	}

	finishWrites(writes[:taken], err)
	return writes[taken:]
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
		w.mustScan = true
		return rest
	}
	finishWrites(rest, nil)
	return nil
}

// commit writes and publishes the batch that follows a state. It returns client.ErrConflict only if
// the entry has certainly not been written, and never will be.
func (w *writer) commit(ctx context.Context, st *state, b *batch) error {
	tx, e := w.unused, b.entry
	w.unused, e.encoded = nil, e.encode()
	w.kv.Internal().CommitAfter(tx, e.start)
	if err := errors.Join(putEncoded(tx, e.from, e.encoded), w.turn.end(tx)); err != nil {
		return err
	}

	w.lastWritten.Store(e)
	if w.sequences(st) {
		w.beginAhead(ctx)
	}

	finished := w.watchForStall(writerLoop)
	err := w.withBriefLocks(tx, func() error { return commitAndSettle(ctx, w.kv, tx) })
	finished(nil) // a commit that has failed says nothing about the next one
	if err != nil {
		return err
	}

	w.totals.commits.Add(1)
	if via := w.route.Load().via; via != nil {
		via.announceEntry()
	}
	if tx.CommitTS() != 0 { // a transaction that had to be settled has none
		w.lastEntry, w.committedAt = e, tx.CommitTS()
	}

	// During a slow commit the journal may have gone back. Only a round that starts from the state
	// before the entry can notice that. If that round fails for another reason, the next one will.
	if err := w.rounds.roundUnlessRecent(ctx); isUnservable(err) {
		return &client.OutcomeUnknown{Op: "write", Cause: err}
	} else if err != nil {
		return nil
	}

	w.update(func(current *state) *state {
		if current == st {
			return b.committed()
		}
		return current.followedBy(e)
	})

	w.unfolded += e.size
	if w.unfolded >= foldBytes {
		w.unfolded = 0
		w.foldDue.raise()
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
