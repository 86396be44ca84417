package etcdstore

import (
	"context"
	"errors"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

const (
	foldTick = 500 * time.Millisecond

	// The store that has written the last entry folds after foldAge or foldBytes. Others wait until the
	// fold is overdue, because two folds at a time conflict.
	foldAge      = time.Second
	foldBytes    = 4 << 20
	foldOverdue  = 3 * time.Second
	maxFoldBytes = 16 << 20

	// baseAge is how long a checkpoint waits to become the base. By then its fold has removed its locks.
	baseAge = 900 * time.Millisecond
)

// folder folds the journal into the rows, and gives the state new bases. An idle store needs them
// too, or garbage collection would pass its base.
type folder struct {
	*Store
	waiting  []agingCheckpoint // the oldest first
	lastRead time.Time
}

type agingCheckpoint struct {
	checkpoint
	since time.Time
}

func (f *folder) step(ctx context.Context, st *state) error {
	if len(st.entries) == 0 && time.Since(f.lastRead) < f.quietInterval() {
		f.release(st, false)
		return nil
	}

	f.lastRead = time.Now()
	tx, err := f.kv.BeginWith(ctx, snapshotIsolation)
	if err != nil {
		return err
	}

	present, err := readCheckpoint(ctx, tx)
	if err != nil && !isUnservable(err) {
		return err
	}
	if err != nil || present.history != st.base.history || present.folded.index < st.base.folded.index {
		f.mustReload.Store(true)
		f.roundDue.raise()
		return err
	}

	if unfolded := st.entriesAfter(present.folded); f.writesItself() && foldIsDue(unfolded, min(foldBytes, f.tailLimit()/2)) {
		present, err = f.fold(ctx, tx, present, unfolded)
	}
	f.waiting = append(f.waiting, agingCheckpoint{present, time.Now()})
	f.release(st, st.size > f.tailLimit()/2 && present.folded != st.base.folded)
	return err
}

func foldIsDue(unfolded []*entry, bytes int) bool {
	if len(unfolded) == 0 {
		return false
	}

	age := time.Since(unfolded[0].arrived)
	return age >= foldOverdue || unfolded[len(unfolded)-1].own && (age >= foldAge || sizeOf(unfolded) >= bytes)
}

// fold writes the first of the entries that follow the transaction's checkpoint. It returns the new
// checkpoint, or the old one with an error.
func (s *Store) fold(ctx context.Context, tx *client.Tx, old checkpoint, entries []*entry) (checkpoint, error) {
	if first := firstToFold(entries); len(first) < len(entries) {
		entries = first
		s.foldDue.raise()
	}

	last := entries[len(entries)-1]
	if err := errors.Join(putChanges(tx, entries), putFolded(tx, last)); err != nil {
		return old, err
	}
	if err := s.withBriefLocks(tx, func() error { return tx.Commit(ctx) }); err != nil {
		return old, err
	}

	s.totals.folds.Add(1)
	return checkpoint{
		at: tx.CommitTS(), history: old.history, folded: last.to, version: last.version, compacted: last.compacted,
		storedTerm: termAfter(old.storedTerm, entries...),
	}, nil
}

// firstToFold returns as many of the entries as one transaction folds.
func firstToFold(entries []*entry) []*entry {
	size := 0
	for i, e := range entries {
		if size >= maxFoldBytes {
			return entries[:i]
		}
		size += e.size
	}
	return entries
}

// putChanges writes the last value of each changed row.
func putChanges(tx *client.Tx, entries []*entry) error {
	type span struct{ first, last *change }
	rows := make(map[string]span)
	for _, e := range entries {
		for _, c := range e.changes {
			if earlier, found := rows[string(c.row)]; found {
				rows[string(c.row)] = span{earlier.first, c}
			} else {
				rows[string(c.row)] = span{c, c}
			}
		}
	}

	for _, r := range rows {
		var err error
		if r.last.value != nil {
			err = tx.Put(r.last.row, r.last.value)
		} else if r.first.previous != nil {
			err = tx.Delete(r.last.row)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// release passes the checkpoints that are old enough to the rounds. If memory is short, none waits.
func (f *folder) release(st *state, all bool) {
	for len(f.waiting) > 0 && (all || time.Since(f.waiting[0].since) >= baseAge) {
		base := f.waiting[0].checkpoint
		f.nextBase.Store(&base)
		f.waiting = f.waiting[1:]

		if base.folded != st.base.folded { // any other frees no memory, and can wait for the next round
			f.roundDue.raise()
		}
	}
}
