package etcdstore

import (
	"bytes"
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// compactionsPerLifeTime limits the automatic compactions, because each writes the whole summary.
const compactionsPerLifeTime = 24

// summaryRow has the summary of the last automatic compaction, and changes in the same entry.
var summaryRow = []byte{etcdrow.Fold, 2}

// summary returns the summary that ends at the compacted revision, or nil.
//
// A client, a gateway of 0.4.0 and a new history all raise that revision, and leave the row as it is.
// The row then lacks changes. It never counts again, because the compacted revision only grows.
func (st *state) summary() *summary {
	if st.storedSummary == nil || st.storedSummary.to != st.compacted {
		return nil
	}
	return st.storedSummary
}

// loadSummary completes a result of loadState, in the same transaction.
func (st *state) loadSummary(ctx context.Context, tx *client.Tx) error {
	if _, inTail := st.changed(summaryRow); inTail || st.compacted == neverCompacted {
		return nil
	}

	value, _, err := tx.Get(ctx, summaryRow)
	st.storedSummary = decodeSummary(value)
	return err
}

// summaryAfter returns the stored summary after an entry.
func summaryAfter(s *summary, e *entry) *summary {
	for _, c := range e.changes {
		if bytes.Equal(c.row, summaryRow) {
			s = decodeSummary(c.value)
		}
	}
	return s
}

// compactWithSummary compacts up to a folded revision, unless the last compaction was recent. With a
// long backlog it stops at an earlier revision when the next compaction is due.
func (t *trimmer) compactWithSummary(ctx context.Context, st *state, revision int64) error {
	now, interval := st.base.at.Time(), t.lifeTime()/compactionsPerLifeTime
	if now.Sub(t.lastCompaction) < interval {
		return nil
	}

	next, err := t.summarize(ctx, st, revision, time.Now().Add(interval))

	// An entry that is unreadable or missing must not make the journal grow for ever.
	if errors.Is(err, errDamaged) || errors.Is(err, errUnknownFormat) || errors.Is(err, rpctypes.ErrGRPCCompacted) {
		t.log.Warn("compacting unreadable entries of etcd's API: older watches cannot resume", "revision", revision, "err", err)
		next, err = &summary{from: revision, to: revision}, nil
	}
	if err != nil {
		return err
	}

	if err := t.commitSummary(ctx, st, next); err != nil {
		return err
	}
	t.lastCompaction = now
	return nil
}

// summarize extends the state's summary up to a folded revision, or as far as it gets by a deadline.
func (s *Store) summarize(ctx context.Context, st *state, revision int64, deadline time.Time) (*summary, error) {
	from, changes := max(st.compacted, emptyRevision), summaryBuilder{}
	if last := st.summary(); last != nil {
		from = last.from
		changes.addItems(last.items)
	}

	next := max(st.compacted, emptyRevision+1)
	for more := next < revision; more; {
		err := s.readJournal(ctx, st, next, func(e *entry) (bool, error) {
			for _, c := range e.changes {
				if c.revision >= next && c.revision < revision {
					changes.add(c.row[1:], c.revision)
				}
			}

			next = e.to.revision + 1
			more = next < revision && time.Now().Before(deadline)
			return more, nil
		})
		if err != nil {
			return nil, err
		}
	}
	return &summary{from: from, to: min(next, revision), items: changes.items(maxSummaryItems)}, nil
}

// commitSummary stores a summary that was built on a state, and compacts up to its end. It returns
// rpctypes.ErrGRPCCompacted if anything else has compacted since that state.
func (s *Store) commitSummary(ctx context.Context, st *state, next *summary) error {
	value := next.encode()
	_, err := serveWrite(ctx, s, namedRows{single: [][]byte{summaryRow}}, func(e *evaluation) (none struct{}, _ error) {
		if e.state.compacted != st.compacted || e.state.base.history != st.base.history {
			return none, rpctypes.ErrGRPCCompacted
		}

		e.set(summaryRow, value, e.get(summaryRow))
		e.batch.compacted, e.batch.storedSummary = next.to, next
		return none, nil
	})
	return err
}
