package etcdstore

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/kv/client"
)

const (
	maxPastStates = 64
	maxPastBytes  = 64 << 20
	pastStateLife = time.Minute // after its last use

	// journalReaders limits the calls that read old entries at a time, and so their memory.
	journalReaders = 4

	// maxSkipped entries in a row without a revision end a read. The next one seeks past them.
	maxSkipped = 16
)

// stateAt returns a state that has the keys of a revision, which must not be above that of st.
func (s *Store) stateAt(ctx context.Context, st *state, revision int64) (*state, error) {
	switch {
	case revision == st.revision:
		return st, nil
	case revision >= st.base.folded.revision:
		return st.rewind(revision), nil
	}

	past := s.past.get(st.base.history.id, revision)
	if past != nil {
		return past, nil
	}

	err := s.readEntry(ctx, st, revision+1, func(e *entry) (err error) {
		past, err = s.rebuildPast(ctx, e, revision)
		return err
	})
	return past, compactedIfCollected(err)
}

// rebuildPast returns the state of a revision, and keeps it. It reads the snapshot that the writer of
// e had, which is the entry with the next revision.
func (s *Store) rebuildPast(ctx context.Context, e *entry, revision int64) (st *state, err error) {
	err = s.kv.ViewWith(ctx, client.ViewOptions{At: e.start}, func(tx *client.Tx) error {
		base, err := readCheckpoint(ctx, tx)
		if err == nil {
			st, err = loadState(ctx, tx, base)
		}
		return err
	})
	if err != nil {
		return nil, err
	}

	if st.position != e.from || st.base.history.id != e.history {
		return nil, errDamaged
	}
	if revision > st.revision {
		st.apply(e)
		st = st.rewind(revision)
	}

	s.past.add(st)
	return st, nil
}

// viewJournal reads the journal at the base of st, where no later compaction has trimmed anything.
func (s *Store) viewJournal(ctx context.Context, st *state, read func(*journalReader) error) error {
	if err := s.readers.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.readers.Release(1)

	return s.kv.ViewWith(ctx, client.ViewOptions{At: st.base.at}, func(tx *client.Tx) error {
		return read(&journalReader{tx: tx})
	})
}

// readEntry is like readJournal, but reads only the first entry.
func (s *Store) readEntry(ctx context.Context, st *state, revision int64, visit func(*entry) error) error {
	return s.viewJournal(ctx, st, func(journal *journalReader) error {
		e, err := journal.entry(ctx, revision)
		if err != nil {
			return err
		}
		if e == nil {
			return rpctypes.ErrGRPCCompacted
		}
		return visit(e)
	})
}

// readJournal visits the entry that has a revision, and some following ones. The revision must
// be folded in the base of st.
func (s *Store) readJournal(ctx context.Context, st *state, revision int64, visit func(*entry) (bool, error)) error {
	return s.viewJournal(ctx, st, func(journal *journalReader) error {
		from, err := journal.find(ctx, revision)
		if err != nil {
			return err
		}

		next, skipped := revision, 0
		for e, err := range journal.entries(ctx, from) {
			if err != nil {
				return err
			}
			if e.from.revision >= next || e.to.revision > st.revision || skipped == maxSkipped {
				break
			}
			if e.to.revision < next {
				skipped++
				continue
			}

			if more, err := visit(e); err != nil || !more {
				return err
			}
			next, skipped = e.to.revision+1, 0
		}

		if next == revision {
			return rpctypes.ErrGRPCCompacted
		}
		return nil
	})
}

// compactedIfCollected reports a past that garbage collection has deleted as etcd's clients expect it.
func compactedIfCollected(err error) error {
	if errors.Is(err, client.ErrTooOld) {
		return rpctypes.ErrGRPCCompacted
	}
	return err
}

// pastStates keeps the states of old revisions, because a list reads all its pages at one revision.
type pastStates struct {
	mu     sync.Mutex
	states []pastState // the most recently used last
	size   int
}

type pastState struct {
	*state
	used time.Time
}

func (p *pastStates) get(history client.Timestamp, revision int64) *state {
	p.mu.Lock()
	defer p.mu.Unlock()

	for i, past := range p.states {
		if past.revision == revision && past.base.history.id == history {
			p.states = append(slices.Delete(p.states, i, i+1), pastState{past.state, time.Now()})
			return past.state
		}
	}
	return nil
}

func (p *pastStates) add(st *state) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.size += st.size
	for len(p.states) > 0 && (len(p.states) >= maxPastStates || p.size > maxPastBytes) {
		p.dropOldest()
	}
	p.states = append(p.states, pastState{st, time.Now()})
}

func (p *pastStates) dropUnused() {
	p.mu.Lock()
	defer p.mu.Unlock()

	for len(p.states) > 0 && time.Since(p.states[0].used) > pastStateLife {
		p.dropOldest()
	}
}

func (p *pastStates) dropOldest() {
	p.size -= p.states[0].size
	p.states = slices.Delete(p.states, 0, 1)
}
