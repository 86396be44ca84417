package etcdstore

import (
	"context"
	"errors"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// These are the longest times from the beginning of one round to that of the next.
	quietInterval     = 5 * time.Second // while the Store learns of all entries without rounds
	idleInterval      = 500 * time.Millisecond
	followingInterval = 20 * time.Millisecond

	failurePause = 50 * time.Millisecond

	// maxStateAge is the pause after which a state is loaded again instead of being brought up to date.
	maxStateAge = 3 * quietInterval
)

var errMustReload = errors.New("the journal does not continue the state")

// rounds is the loop that reads the journal. The writer runs rounds too.
type rounds struct {
	*Store
	running  chan struct{} // has an element during a round, and guards caughtUp
	caughtUp time.Time     // when the last successful round began
}

// roundResult describes a round that has succeeded.
type roundResult struct {
	number uint64
	ended  time.Time
	took   time.Duration
	claim  []byte
	tx     *client.Tx // for the writer
}

func newRounds(s *Store) *rounds { return &rounds{Store: s, running: make(chan struct{}, 1)} }

func (r *rounds) run(ctx context.Context) {
	next := time.NewTimer(0)
	defer next.Stop()

	for due := r.roundDue; ; {
		select {
		case <-ctx.Done():
			return
		case <-next.C:
		case <-due:
		}

		began := time.Now()
		if r.round(ctx) != nil {
			due = nil
			next.Reset(failurePause)
		} else {
			due = r.roundDue
			next.Reset(r.interval() - time.Since(began))
		}
	}
}

func (r *rounds) interval() time.Duration {
	switch {
	case r.Head().Err == nil && (r.subscribed() || r.appending() != nil):
		return r.quietInterval()
	case r.followers.Load() > 0, len(r.listSubscribers()) > 0:
		return followingInterval
	}
	return idleInterval
}

// quietInterval is shorter than usual if garbage collection would pass the base in that time.
func (s *Store) quietInterval() time.Duration {
	if life := s.lifeTime(); life > 0 {
		return min(quietInterval, max(life/12, idleInterval))
	}
	return quietInterval
}

// hasRecentRound reports whether the journal's region cannot have restarted since the last round.
func (s *Store) hasRecentRound() bool {
	last := s.lastResult.Load()
	return last != nil && time.Since(last.ended) < rereadPause
}

func (r *rounds) round(ctx context.Context) error {
	r.running <- struct{}{}
	defer func() { <-r.running }()
	return r.serveReads(ctx)
}

func (r *rounds) roundUnlessRecent(ctx context.Context) error {
	if r.hasRecentRound() {
		return nil
	}

	r.running <- struct{}{}
	defer func() { <-r.running }()
	if r.hasRecentRound() {
		return nil
	}
	return r.serveReads(ctx)
}

// serveReads brings the state up to date, and lets the reads continue that were waiting before.
func (r *rounds) serveReads(ctx context.Context) error {
	result := &roundResult{number: r.totals.rounds.Add(1)}
	reads := r.queue.takeReads()

	began, finished := time.Now(), r.watchForStall(roundLoop)
	st, err := r.catchUp(ctx, result)
	finished(err)

	if err != nil {
		r.expiry.noteOutage()
		r.roundDue.raise() // only the loop repeats a round
		reads.release(nil, err)
		return err
	}

	r.caughtUp, result.ended, result.took = began, time.Now(), time.Since(began)
	r.expiry.noteDelay(result.took)
	r.lastResult.Store(result)
	reads.release(st, nil)

	if r.replica != nil {
		r.keepAppender(ctx, st, result.tx.StartTS())
	}
	return nil
}

// catchUp begins a transaction, and publishes a state that has at least the entries of its snapshot.
func (r *rounds) catchUp(ctx context.Context, result *roundResult) (_ *state, err error) {
	// These precede the transaction, so that its snapshot has all their entries.
	base, last, asked := r.nextBase.Swap(nil), r.lastPublished(), r.expiry.now()
	if result.tx, err = r.kv.BeginWith(ctx, snapshotIsolation); err != nil {
		return nil, err
	}
	r.expiry.observe(result.tx.StartTS(), asked)
	if st := r.current.Load(); st != nil && st.term() != (term{}) && !r.sequences(st) {
		r.expiry.forgetStoredJump()
	}

	if !r.mustLoad(r.current.Load()) && time.Since(r.caughtUp) <= maxStateAge {
		if st, err := r.advance(ctx, result, last, base); err != errMustReload {
			return st, err
		}
	}
	return r.reload(ctx, result.tx, last)
}

func (s *Store) mustLoad(st *state) bool {
	return st == nil || s.mustReload.Load() || s.awaitsRestart(st.base.history)
}

// advance publishes the entries that follow a state, and a new base if there is one.
func (r *rounds) advance(ctx context.Context, result *roundResult, last *state, base *checkpoint) (*state, error) {
	journal := journalReader{tx: result.tx}
	entries, end, err := r.readAfter(ctx, &journal, last)
	if err != nil {
		return nil, err
	}
	if present, _ := decodeHistory(journal.history); present != last.base.history {
		return nil, errMustReload
	}

	result.claim = journal.claim
	st := r.update(func(current *state) *state { return current.followedBy(entries...) })

	switch {
	case st.index < end.index: // a push has not agreed with the journal
		return nil, errMustReload
	case base == nil || base.at <= st.base.at:
		return st, nil
	case base.history != st.base.history || base.folded.index < st.base.folded.index || base.folded.index > st.index:
		return nil, errMustReload
	}
	return r.update(func(current *state) *state { return current.withBase(*base) }), nil
}

// readAfter returns the entries that follow a state, and the end of the journal.
func (r *rounds) readAfter(ctx context.Context, journal *journalReader, last *state) ([]*entry, position, error) {
	// The scan begins with the last known entry, to confirm that the journal has not gone back.
	from, known := last.position, last.lastEntry
	reread, confirmed := known.size <= rereadBytes, false
	if reread {
		from = known.from
	}

	var entries []*entry
	newest, size := known, last.size
	for e, err := range journal.entries(ctx, from) {
		if err != nil {
			return nil, position{}, err
		}
		if e.from == known.from {
			confirmed = e.start == known.start
			continue
		}

		// Another Store has trimmed entries that this one has not read. The last entry is never
		// trimmed, so there always is such a gap.
		if e.from != newest.to {
			return nil, position{}, errMustReload
		}

		// A reload begins at the latest fold, and so needs less memory.
		if size > 2*maxTailBytes {
			return nil, position{}, errMustReload
		}

		e.previous = newest.start
		if own := r.lastWritten.Load(); own != nil && own.from == e.from && own.start == e.start { // the writer may not know yet
			e = own
		}
		entries, newest, size = append(entries, e), e, size+e.size
	}

	if !confirmed && (reread || r.mayHaveBeenDown()) {
		switch err := checkContinues(ctx, journal.tx, last, last.base.history, newest); {
		case errors.Is(err, errWentBack): // the reload finds out whether the history is still the same
			return nil, position{}, errMustReload
		case err != nil:
			return nil, position{}, err
		}
	}
	return entries, newest.to, nil
}

// reload reads the state from the keyspace. last was published before the transaction began.
func (r *rounds) reload(ctx context.Context, tx *client.Tx, last *state) (*state, error) {
	st, h, err := r.load(ctx, tx, last)

	// A recovery needs no confirmation, because the scheduler has reported it. The second attempt
	// looks for the same entry as the first: a later entry could be ahead of the new snapshot too.
	if errors.Is(err, errWentBack) && !r.awaitsRestart(h) {
		r.mustReload.Store(true) // the writer then waits for this round
		if tx, err = r.beginConfirmation(ctx, tx.StartTS()); err == nil {
			st, h, err = r.load(ctx, tx, last)
		}
	}

	// If the suspension fails, the next round finds the loss again.
	if errors.Is(err, errWentBack) && suspend(ctx, r.kv, tx, h) == nil {
		r.log.Error("etcd endpoint has stopped serving its keyspace", "why", err)
	}
	err = r.explainLoss(err, h)

	r.mustReload.Store(err != nil)
	if isUnservable(err) {
		r.update(func(*state) *state { return nil })
	}
	if err != nil {
		return nil, err
	}

	st.cache.setLimit(int(r.cacheBytes.Load()))
	r.totals.reloads.Add(1)
	return r.update(func(current *state) *state {
		if current == nil {
			return st
		}
		return st.followedBy(current.entries...) // commits and pushes have continued meanwhile
	}), nil
}

// load returns the state in the snapshot of tx, if that can be served and continues last. It returns
// the history also with an error, as far as it has read it.
func (r *rounds) load(ctx context.Context, tx *client.Tx, last *state) (st *state, _ history, _ error) {
	if err := r.checkKeyspace(ctx); err != nil {
		return nil, history{}, err
	}

	base, err := readCheckpoint(ctx, tx)
	if err == nil {
		err = base.history.checkServable(ctx, r.kv)
	}
	if err == nil {
		st, err = loadState(ctx, tx, base)
	}
	if err == nil {
		err = r.checkForLoss(ctx, tx, last, st)
	}
	if err == nil {
		err = st.loadSummary(ctx, tx)
	}
	return st, base.history, err
}
