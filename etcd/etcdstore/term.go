package etcdstore

import (
	"context"
	"time"
	"unicode/utf8"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// maxAddr is above the length of a host name with a port.
const maxAddr = 512

// termRow names the sequencer. It changes through the journal, like the rows of keys and leases.
var termRow = []byte{etcdrow.Fold, 1}

// member identifies an open Store.
type member struct {
	id   int64
	addr string // of its gateway
}

// term is the time during which one Store is the sequencer.
type term struct {
	member // zero if the sequencer has resigned

	history         client.Timestamp
	began, previous client.Timestamp // the beginnings of this term and of the one before

	// contested means that the predecessor was probably alive, but could not be reached.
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

// decodeTerm returns the zero term for a missing or damaged row, which an election then replaces.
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
func (s *Store) isSequencer() bool        { return s.sequences(s.current.Load()) }

// termAge returns how long the present term has lasted.
func (s *Store) termAge() time.Duration { return s.termBegan.elapsed() }

// contested reports whether some gateways are known to write by themselves.
func (s *Store) contested(st *state) bool { return st.term().contested && s.termAge() < contestedFor }

// endTerm names the next sequencer, or none, unless the term has ended already.
func (s *Store) endTerm(ctx context.Context, last term, next member, contested bool) error {
	return s.submit(s.newEvaluation(ctx), urgent, func(e *evaluation) error {
		if e.state.term() != last {
			return nil
		}

		t := term{member: next, history: e.state.base.history.id, began: last.began, contested: contested}
		if next != (member{}) {
			t.began, t.previous = e.batch.entry.start, last.began
		}
		e.set(termRow, t.encode(), e.state.storedTerm.encode())
		e.batch.storedTerm = t
		return nil
	})
}
