package etcdstore

import (
	"context"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

const (
	waitingInterval = 5 * time.Millisecond // between two attempts while writes are held back

	// Writes wait for a fold when the state has reached a size between these two. See tailLimit.
	minTailBytes, maxTailBytes = 1 << 20, 64 << 20

	// maxUrgentTailBytes is the same for renewals and changes of term. They must not wait for the fold
	// of the large entries that a dead sequencer has left.
	maxUrgentTailBytes = maxTailBytes * 7 / 4

	// maxAppendedBytes is below the size of one entry of Raft's log. A larger entry of the journal needs
	// a transaction with two phases.
	maxAppendedBytes = 4 << 20
)

// writer is the loop that extends the journal. The package comment has its steps.
type writer struct {
	*Store
	rounds   *rounds
	pipeline *pipeline
	times    entryTimes

	lastRound   *roundResult
	turn        turn
	committedAt client.Timestamp // of its last entry
	used        *openAppender    // for the entries in flight
	mustCommit  bool             // the next entry takes a transaction
}

func newWriter(s *Store) *writer {
	return &writer{Store: s, rounds: newRounds(s), pipeline: newPipeline()}
}

// run returns when the queue is closed or ctx has ended, and all its writes have a response.
func (w *writer) run(ctx context.Context) {
	var ending sync.WaitGroup
	ending.Go(func() { w.endFlights(ctx) })
	defer ending.Wait()
	defer close(w.pipeline.next)

	for !w.queue.isClosed() {
		select {
		case <-ctx.Done():
			return
		case <-w.writeDue:
		}

		w.pipeline.awaitRoom(&w.queue)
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

// step writes as many waiting writes as one entry takes, and reports whether it has held them back.
func (w *writer) step(ctx context.Context) (held bool, _ error) {
	if !w.queue.hasWrites() && !w.turn.isClaiming() {
		return false, nil
	}

	st, a, err := w.prepare(ctx)
	if err != nil {
		return false, w.fail(err)
	}
	if !w.queue.hasWrites() {
		w.turn.giveUp(ctx, w.kv)
		return false, nil
	}

	take, full := w.queue.takeWrites, st.size >= w.tailLimit()
	if full && st.size < maxUrgentTailBytes && w.queue.hasUrgentWrites() {
		take, full = w.queue.takeUrgentWrites, false
	}
	if full || w.turn.belongsToAnother() {
		w.queue.reject(context.Canceled, func(write *write) bool { return write.ctx.Err() != nil })
		return true, nil
	}

	writes := take()
	if len(writes) == 0 {
		return false, nil
	}
	w.expiry.noteWait(time.Since(firstQueued(writes)))

	if a != nil {
		writes, err = w.append(ctx, st, a, writes)
	} else {
		writes, err = w.write(ctx, st, writes)
	}
	w.queue.putBack(writes)
	if err != nil {
		w.roundDue.raise()
		return false, w.fail(err)
	}
	return false, nil
}

// fail ends the waiting writes. Of those, only the ones that preceded the last round have had their
// attempt.
func (w *writer) fail(err error) error {
	w.mustCommit = true
	if err == errMoved || w.replica != nil && !w.replica.Leads() {
		w.appenderEnded.raise()
		w.queue.reject(errMoved, func(*write) bool { return true })
		return nil
	}

	w.expiry.noteOutage()
	attempted := w.totals.rounds.Load()
	w.queue.reject(err, func(write *write) bool { return write.afterRound < attempted })
	return err
}

// prepare returns the state for the next entry, and the Appender if that entry needs no transaction.
func (w *writer) prepare(ctx context.Context) (*state, *openAppender, error) {
	w.mustCommit = w.pipeline.takeRejected() || w.mustCommit
	if st, a := w.prepareAppend(); st != nil {
		return st, a, nil
	}

	w.pipeline.drain()
	if w.replica != nil && !w.replica.Leads() {
		return nil, nil, errMoved
	}
	if err := w.rounds.round(ctx); err != nil {
		return nil, nil, err
	}

	w.mustCommit = w.pipeline.takeRejected() || w.mustCommit
	if st, a := w.prepareAppend(); st != nil {
		return st, a, nil
	}

	st, err := w.prepareCommit(ctx)
	return st, nil, err
}

// prepareAppend returns nil unless an Appender can take the next entry.
func (w *writer) prepareAppend() (*state, *openAppender) {
	a := w.appending()
	if a == nil || w.mustCommit {
		return nil, nil
	}
	if a != w.used { // it knows nothing of the entries that its predecessor has in flight
		w.pipeline.drain()
		w.used = a
	}

	// A claim ends an Appender, so the round before this one's opening has seen any claim.
	if w.observeRound(); w.turn.claim != nil || w.turn.isClaiming() {
		return nil, nil
	}
	return w.head(), a
}

func (w *writer) observeRound() {
	if r := w.lastResult.Load(); r != w.lastRound {
		w.lastRound = r
		w.turn.observe(r.claim)
	}
}

// append proposes the first writes, and returns those that need another step.
func (w *writer) append(ctx context.Context, st *state, a *openAppender, writes []*write) (rest []*write, _ error) {
	start, err := w.startAt(ctx, max(w.committedAt, a.since))
	if err != nil {
		return writes, err
	}

	b := newBatch(st, start, w.nextVersion(st))
	defer func() { w.busy.Add(int64(time.Since(b.entry.arrived))) }()
	taken := b.take(writes)
	f := &flight{batch: b, writes: writes[:taken:taken], appender: a, proposed: time.Now()}
	w.expiry.noteWait(f.proposed.Sub(b.entry.arrived))

	if b.hasChanges() {
		if b.entry.encoded = b.entry.encode(); len(b.entry.encoded) > maxAppendedBytes {
			return append(w.commitLarge(ctx, f), writes[taken:]...), nil
		}

		if f.appended, err = a.Append(ctx, rowsOf(b.entry.from, b.entry.encoded), start); err != nil {
			w.mustCommit = true
			return writes, nil
		}

		// If a reader has lifted the commit, the next timestamp arrives while the entry is in flight.
		w.committedAt = client.Timestamp(f.appended.Commit())
		w.renewTimestamp(ctx, w.committedAt, f.proposed)
	}

	w.pipeline.add(f)
	return writes[taken:], nil
}

// publishOwn publishes a batch that has committed. It returns false if the batch does not continue
// the Store's state, as after a loss.
func (s *Store) publishOwn(b *batch) bool {
	s.totals.commits.Add(1)
	if size := int64(b.entry.size); s.unfolded.Add(size) >= foldBytes {
		s.unfolded.Store(0)
		s.foldDue.raise()
	}

	st := s.update(b.after)
	return st != nil && st.index >= b.index
}
