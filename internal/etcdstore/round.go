package etcdstore

import (
	"context"
	"errors"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// These are the longest times from the beginning of one round to that of the next.
	idleInterval      = 500 * time.Millisecond
	followingInterval = 20 * time.Millisecond
	waitingInterval   = 5 * time.Millisecond // while writes are held back

	failurePause = 50 * time.Millisecond
	stallTimeout = 3 * time.Second // after which Head reports a round that hangs

	// maxStateAge is the pause after which a state is loaded again instead of being brought up to date.
	maxStateAge = 10 * time.Second

	// maxTailBytes is the size of a state at which writes wait for a fold.
	maxTailBytes = 64 << 20
)

// rounds is the loop that reads and extends the journal. The package comment has its steps.
type rounds struct {
	*Store
	caughtUp time.Time // when the last successful round began
	unfolded int       // bytes that it has written since it last asked for a fold
	turn     turn
	last     *state // that it has published; it stays when the keyspace cannot be served
}

func (r *rounds) run(ctx context.Context) {
	next := time.NewTimer(0)
	defer next.Stop()
	stalled := time.AfterFunc(stallTimeout, func() { r.head.publish(nil, errStalled) })
	defer stalled.Stop()

	for due := r.roundDue; ; {
		select {
		case <-ctx.Done():
			return
		case <-next.C:
		case <-due:
		}

		began := time.Now()
		stalled.Reset(stallTimeout)
		held, err := r.round(ctx)

		due = r.roundDue
		switch {
		case err != nil:
			due = nil
			next.Reset(failurePause)
		case held:
			next.Reset(waitingInterval)
		case r.followers.Load() > 0:
			next.Reset(followingInterval - time.Since(began))
		default:
			next.Reset(idleInterval)
		}
	}
}

// round serves the waiting requests, and reports whether it has held writes back.
func (r *rounds) round(ctx context.Context) (held bool, _ error) {
	r.totals.rounds.Add(1)
	reads, writes := r.queue.take()

	began := time.Now()
	tx, st, err := r.catchUp(ctx)
	if err != nil || time.Since(r.caughtUp) > outage || len(writes) > 0 && time.Since(writes[0].queued) > outage {
		r.expiry.noteOutage()
	}
	if err != nil {
		r.head.publish(nil, err)
		reads.release(nil, err)
		finishWrites(writes, err)
		return false, err
	}

	r.caughtUp = began
	r.publish(st)
	reads.release(st, nil)

	early := len(writes)
	writes = append(writes, r.takeWrites()...)
	if len(writes) == 0 {
		r.turn.giveUp(ctx, tx)
		return false, nil
	}

	if st.size >= maxTailBytes || r.turn.belongsToAnother() {
		r.queue.putBack(writes)
		return true, nil
	}

	rest := r.write(ctx, tx, st, writes, early)
	if len(rest) > 0 {
		r.queue.putBack(rest)
		r.roundDue.raise()
	}
	return false, nil
}

// catchUp begins a transaction, and returns the state that its snapshot has.
func (r *rounds) catchUp(ctx context.Context) (*client.Tx, *state, error) {
	base := r.nextBase.Swap(nil) // before the transaction, so that this sees all entries of the base
	tx, err := r.kv.Begin(ctx)
	if err != nil {
		return nil, nil, err
	}

	st := r.current.Load()
	if st == nil || r.mustReload.Load() || time.Since(r.caughtUp) > maxStateAge || r.awaitsRestart(st.base.history) {
		st = nil
	} else if st, err = r.advance(ctx, tx, st, base); err != nil {
		return nil, nil, err
	}

	if st == nil {
		st, err = r.reload(ctx, tx)
	}
	return tx, st, err
}

// advance applies the entries of other writers, and a new base if there is one. It returns nil if they
// do not continue the state. The last entry is never trimmed, so a store that has missed entries
// always finds a gap, and never writes at a position that only seems free.
func (r *rounds) advance(ctx context.Context, tx *client.Tx, last *state, base *checkpoint) (*state, error) {
	// The scan begins with the last known entry, to confirm that the journal has not gone back.
	from, known := last.position, last.lastEntry
	reread, confirmed := known.size <= rereadBytes, false
	if reread {
		from = known.from
	}

	st := last
	journal := journalReader{tx: tx}
	for e, err := range journal.entries(ctx, from) {
		if err != nil {
			return nil, err
		}
		if e.from == known.from {
			confirmed = e.start == known.start
			continue
		}
		if e.from != st.position || st.size > 2*maxTailBytes {
			return nil, nil
		}

		if st == last {
			st = last.clone()
		}
		st.apply(e)
	}
	r.turn.observe(journal.claim)

	if !confirmed && (reread || r.mayHaveBeenDown()) {
		switch err := checkContinues(ctx, tx, last, st); {
		case errors.Is(err, errWentBack): // the reload finds out whether the history is still the same
			return nil, nil
		case err != nil:
			return nil, err
		}
	}

	switch present, _ := decodeHistory(journal.history); {
	case present != st.base.history:
		return nil, nil
	case base == nil || base.at <= st.base.at:
		return st, nil
	case base.history != st.base.history || base.folded.index < st.base.folded.index || base.folded.index > st.index:
		return nil, nil
	}
	return st.withBase(*base), nil
}

// reload reads the state from the keyspace.
func (r *rounds) reload(ctx context.Context, tx *client.Tx) (st *state, _ error) {
	base, err := readCheckpoint(ctx, tx)
	if err == nil {
		err = base.history.checkServable(ctx, r.kv)
	}
	if err == nil {
		st, err = loadState(ctx, tx, base)
	}
	if err == nil {
		err = r.checkForLoss(ctx, tx, st)
	}

	// If the suspension fails, the next round finds the loss again.
	if errors.Is(err, errWentBack) && suspend(ctx, r.kv, tx, base.history) == nil {
		r.log.Error("etcd endpoint has stopped serving its keyspace", "why", err)
	}
	err = r.explainLoss(err, base.history)

	r.mustReload.Store(err != nil)
	if _, unservable := errors.AsType[*failure](err); unservable {
		r.current.Store(nil)
	}
	if err == nil {
		st.cache.limit = r.cacheBytes
		r.totals.reloads.Add(1)
	}
	return st, err
}

func (r *rounds) publish(st *state) {
	last := r.current.Swap(st)
	r.last = st
	r.head.publish(st, nil)
	r.expiry.noteChanges(last, st)

	if r.unfolded >= foldBytes || st.size > maxTailBytes/2 && st != last {
		r.unfolded = 0
		r.foldDue.raise()
	}
}

// write commits as many writes as one entry takes, and returns those that need another round.
//
// Even a write that has changed nothing gets its response only after the commit, because it may have
// read the changes of the writes before it.
//
// Only the first early writes have arrived before the transaction began. The state may be outdated for
// the others, unless a commit proves that no entry has followed it.
func (r *rounds) write(ctx context.Context, tx *client.Tx, st *state, writes []*write, early int) (rest []*write) {
	b := newBatch(st, tx.StartTS())
	taken := b.take(writes)
	if len(b.entry.changes) == 0 && b.compacted == st.compacted {
		taken = min(taken, early)
		finishWrites(writes[:taken], nil)
		r.turn.giveUp(ctx, tx)
		return writes[taken:]
	}

	err := r.commit(ctx, tx, b.entry)
	switch {
	case err == nil:
		r.totals.commits.Add(1)
		r.unfolded += b.entry.size
		r.turn.won()
		r.publish(b.state)
	case errors.Is(err, client.ErrConflict):
		r.totals.conflicts.Add(1)
		r.turn.lost(ctx, r.kv, tx.StartTS(), time.Since(r.caughtUp))
		return writes
	default:
		r.expiry.noteOutage()
	}

	finishWrites(writes[:taken], err)
	return writes[taken:]
}

// commit returns ErrConflict only if the entry has certainly not been written, and never will be.
func (r *rounds) commit(ctx context.Context, tx *client.Tx, e *entry) error {
	if err := errors.Join(putEntry(tx, e), r.turn.end(tx)); err != nil {
		return err
	}
	return commitAndSettle(ctx, r.kv, tx)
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
