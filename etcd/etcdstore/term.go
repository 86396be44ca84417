package etcdstore

import (
	"context"
	"time"
	"unicode/utf8"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// maxAddr is above the length of a host name with a port.
	maxAddr = 512

	// While gateways commit their own writes, they and the sequencer take the term from each other
	// in turns of contestedTerm. A term that outlasts contestedFor shows that this has ended.
	contestedTerm = 10 * time.Second
	contestedFor  = 15 * time.Second

	termTick = 2 * time.Second
)

// termRow names the sequencer. It changes through the journal, like the rows of keys and leases.
var termRow = []byte{etcdrow.Fold, 1}

// member identifies an open Store.
type member struct {
	id   int64
	addr string // of a gateway of 0.6.0; empty for all others
}

// term is the time during which one Store is the sequencer.
type term struct {
	member // zero if a gateway of 0.6.0 has resigned

	history         client.Timestamp
	began, previous client.Timestamp // the beginnings of this term and of the one before

	// contested means that the predecessor is probably alive, and still writes.
	contested bool
}

// encode returns nil for the zero term.
func (t term) encode() []byte {
	if t == (term{}) {
		return nil
	}

	var contested int64
	if t.contested {
		contested = 1
	}
	return rowValue([]byte(t.addr), t.id, int64(t.history), int64(t.began), int64(t.previous), contested)
}

// decodeTerm returns the zero term for a missing or damaged row, which the sequencer then replaces.
func decodeTerm(value []byte) term {
	var id, history, began, previous, contested int64
	addr, err := parseRowValue(value, &id, &history, &began, &previous, &contested)
	if err != nil || len(addr) > maxAddr || !utf8.Valid(addr) {
		return term{}
	}

	return term{
		member: member{id, string(addr)}, history: client.Timestamp(history),
		began: client.Timestamp(began), previous: client.Timestamp(previous), contested: contested != 0,
	}
}

// termAfter returns the stored term after some entries.
func termAfter(t term, entries ...*entry) term {
	for _, e := range entries {
		for _, c := range e.changes {
			if string(c.row) == string(termRow) {
				t = decodeTerm(c.value)
			}
		}
	}
	return t
}

// term returns the present term. That of another history does not count: the row of a restored
// keyspace names the sequencer of the original. The state may be nil.
func (st *state) term() term {
	if st == nil || st.storedTerm.history != st.base.history.id {
		return term{}
	}
	return st.storedTerm
}

func (s *Store) sequences(st *state) bool { return st.term().id == s.id }

// termAge returns how long the present term has lasted.
func (s *Store) termAge() time.Duration { return s.termBegan.elapsed() }

// contested reports whether some gateways are known to write by themselves.
func (s *Store) contested(st *state) bool { return st.term().contested && s.termAge() < contestedFor }

// keepTerm makes the term the Store's own, if it is the sequencer. A Store needs the term only to keep
// the deadlines of leases in memory, and serves writes without it.
func (s *Store) keepTerm(ctx context.Context, st *state) error {
	last := st.term()
	if last.id == s.id {
		s.hadTerm = true
		return nil
	}
	if !s.writesItself() || last.id != 0 && last.contested && s.termAge() < contestedTerm {
		return nil
	}

	// Only a gateway takes the term from a store that still leads the journal.
	return s.beginTerm(ctx, last, s.replica == nil || s.hadTerm && last.id != 0)
}

// beginTerm ends a term, unless it has ended already.
func (s *Store) beginTerm(ctx context.Context, last term, contested bool) error {
	return s.submit(s.newEvaluation(ctx), urgent, func(e *evaluation) error {
		if e.state.term() != last {
			return nil
		}

		t := term{
			member: member{id: s.id}, history: e.state.base.history.id,
			began: e.batch.entry.start, previous: last.began, contested: contested,
		}
		e.set(termRow, t.encode(), e.state.storedTerm.encode())
		e.batch.storedTerm = t
		return nil
	})
}
