package etcdstore

import (
	"context"
	"math"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// JournalEnd follows the rows of all entries that a journal can have. The store that leads the region
// of this row is the keyspace's sequencer.
var JournalEnd = rowKey(etcdrow.Journal, math.MaxInt64)

// Replica is a store's own replica of the region that has JournalEnd. Its keys are those of the
// keyspace, without their prefix.
type Replica interface {
	// Leads reports whether the store takes itself for the leader, and may serve the keyspace.
	Leads() bool

	// Confirm returns nil if the store was the leader at some moment during the call.
	Confirm(context.Context) error

	// OpenAppender fails if a row in [from, to) is locked, has changed after a timestamp, or is in
	// another region. onEnd is called when the Appender ends, and must not block.
	OpenAppender(ctx context.Context, from, to []byte, since client.Timestamp, onEnd func()) (Appender, error)
}

// Appender adds rows to a range, and ends before anybody else can write to the rest of that range.
// Package txn has the details.
type Appender interface {
	// Append proposes a commit above a timestamp, without waiting for the earlier ones. After an error
	// nothing is written, and the Appender has ended.
	Append(ctx context.Context, rows []client.Pair, after client.Timestamp) (Appended, error)

	Ended() bool
	Leased() bool // it has not ended, and the store holds the lease of its term
	Close()
}

// Appended is a commit of an Appender. No read returns its rows before it is released.
type Appended interface {
	Commit() uint64

	// Wait returns the outcome. After an error other than *client.OutcomeUnknown, neither this commit
	// nor a later one of its Appender has any effect.
	Wait(context.Context) error

	Release()
}

// openAppender is an Appender whose range begins at the end of a published state.
type openAppender struct {
	Appender
	since client.Timestamp // the entries of other writers have committed by then

	failed bool // an entry has not committed; only the pipeline's own goroutine uses this
}

// appending returns the Store's Appender, unless it has none, or needs a round for another reason.
func (s *Store) appending() *openAppender {
	if a := s.appender.Load(); a != nil && !a.Ended() && !s.mustLoad(s.current.Load()) {
		return a
	}
	return nil
}

// leasedState returns a state with every entry that anybody has seen before the call. It returns nil
// unless the Store is a sequencer that knows this without a round.
func (s *Store) leasedState() *state {
	switch a := s.appending(); {
	case a == nil:
	case a.Leased():
		return s.current.Load()
	default:
		s.roundDue.raise() // a split or a merge does not end the Appender, and only a round replaces it
	}
	return nil
}

// keepAppender follows a round at a timestamp. The round has renewed the region's lease, so an
// Appender without that lease belongs to an earlier term or epoch.
func (r *rounds) keepAppender(ctx context.Context, st *state, at client.Timestamp) {
	if last := r.appender.Load(); last != nil {
		if last.Leased() {
			return
		}
		last.Close()
	}

	ctx, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()

	// After an error, rounds and transactions serve the keyspace until the next round tries again.
	opened, err := r.replica.OpenAppender(ctx, journalRow(st.position), rowKey(etcdrow.End), at, r.appenderEnded.raise)
	if err == nil {
		r.appender.Store(&openAppender{Appender: opened, since: at})
	}
}
