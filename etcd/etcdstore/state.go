package etcdstore

import (
	"bytes"
	"context"
	"iter"
	"slices"

	"github.com/google/btree"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// checkpoint says which entries the rows contain in the snapshot at a timestamp.
type checkpoint struct {
	at      client.Timestamp
	history history
	folded  position

	// These are the values at that position.
	version    byte
	compacted  int64
	storedTerm term
}

func readCheckpoint(ctx context.Context, tx *client.Tx) (checkpoint, error) {
	c := checkpoint{at: tx.StartTS()}
	values, err := tx.BatchGet(ctx, [][]byte{rowKey(etcdrow.History), rowKey(etcdrow.Fold), termRow})
	if err != nil {
		return c, err
	}

	c.storedTerm = decodeTerm(values[2])
	err = c.decode(values[0], values[1])
	return c, err
}

// decode takes the values of the rows of the history and of the folded position.
func (c *checkpoint) decode(root, fold []byte) (err error) {
	if root == nil {
		return errNoHistory
	}

	if c.history, err = decodeHistory(root); err != nil {
		return err
	}
	if _, err = parseAnyVersion(fold, &c.folded.revision, &c.folded.index, &c.compacted); err == nil {
		c.version = fold[0]
	}
	return err
}

// putFolded records that the rows contain all entries up to and including e.
func putFolded(tx *client.Tx, e *entry) error {
	return tx.Put(rowKey(etcdrow.Fold), withVersion(rowValue(nil, e.to.revision, e.to.index, e.compacted), e.version))
}

// state is the contents of the keyspace at one position. A state that other goroutines can see is
// never changed: change a clone.
type state struct {
	position
	version    byte // of the last entry
	compacted  int64
	storedTerm term

	storedSummary *summary // loadState leaves it nil if it is folded

	base    checkpoint
	cache   *rowCache              // has rows of the base
	counts  *countedRanges         // has numbers of keys of the base
	entries []*entry               // from base.folded to position
	tail    *btree.BTreeG[*change] // the last change of each row in the entries
	size    int                    // of the entries

	lastEntry *entry   // leads to position; loadState leaves it nil if it is folded
	pending   []*entry // follow entries, and have not committed; only the writer has such a state
}

// newState returns the state at the folded position.
func newState(base checkpoint) *state {
	return &state{
		position: base.folded, version: base.version, compacted: base.compacted, storedTerm: base.storedTerm,
		base: base, cache: newRowCache(base), counts: newCountedRanges(base), tail: newTail(),
	}
}

func newTail() *btree.BTreeG[*change] {
	return btree.NewG(16, func(a, b *change) bool { return bytes.Compare(a.row, b.row) < 0 })
}

// loadState returns the state in the snapshot of a transaction, whose checkpoint is base.
func loadState(ctx context.Context, tx *client.Tx, base checkpoint) (*state, error) {
	st := newState(base)
	journal := journalReader{tx: tx}
	for e, err := range journal.entries(ctx, base.folded) {
		if err != nil {
			return nil, err
		}
		if e.from != st.position { // only folded entries are trimmed
			return nil, errDamaged
		}
		st.apply(e)
	}
	return st, nil
}

// clone takes constant time. The clone is valid as long as st does not change. Only the clone that
// replaces st may add entries, because they share the list's array.
func (st *state) clone() *state {
	next := *st
	tail := *st.tail // Clone writes to its receiver, which other goroutines may be reading
	next.tail = tail.Clone()
	return &next
}

// apply adds the entry that follows the state's position.
func (st *state) apply(e *entry) {
	st.entries = append(st.entries, e)
	st.applyChanges(e)
}

func (st *state) applyChanges(e *entry) {
	for _, c := range e.changes {
		st.tail.ReplaceOrInsert(c)
	}

	if e.compacted != st.compacted {
		st.storedSummary = summaryAfter(st.storedSummary, e)
	}

	st.lastEntry, st.position, st.version, st.compacted = e, e.to, e.version, e.compacted
	st.storedTerm = termAfter(st.storedTerm, e)
	st.size += e.size
}

// followedBy returns the state after those of the entries that continue it. The state may be nil.
//
// A position alone does not identify an entry's predecessor, if the journal has gone back since.
func (st *state) followedBy(entries ...*entry) *state {
	next := st
	for _, e := range entries {
		if st == nil || e.from != next.position || e.previous != next.lastEntry.start || e.history != st.base.history.id {
			continue
		}

		if next == st {
			next = st.clone()
		}
		next.apply(e)
	}
	return next
}

func (st *state) sharesBase(other *state) bool {
	return st.base.at == other.base.at && st.cache == other.cache
}

// withPending returns the state after entries that are in flight. last is the state in which the
// writer has made the last of them. Its tail is still right unless the base has moved since.
func (st *state) withPending(pending []*entry, last *state) *state {
	next := new(*last)
	if !st.sharesBase(last) {
		next = st.clone()
		for _, e := range pending {
			next.applyChanges(e)
		}
	}

	next.entries, next.pending = st.entries, pending
	return next
}

// entriesSince returns the entries that an earlier state lacks. If st does not have all of them, it
// returns only the last.
func (st *state) entriesSince(last *state) (_ []*entry, complete bool) {
	if last == nil || last.base.history != st.base.history || last.index < st.base.folded.index {
		return []*entry{st.lastEntry}, false
	}
	return st.entriesAfter(last.position), true
}

// entriesAfter returns the entries that follow p, which must not precede the base.
func (st *state) entriesAfter(p position) []*entry {
	return st.entries[min(p.index, st.index)-st.base.folded.index:]
}

// withBase returns the same contents on a later base, without the entries that it contains. It must
// be called on the latest state, and its result must replace that, because the caches move too.
func (st *state) withBase(base checkpoint) *state {
	next := st.clone()
	next.base, next.entries = base, slices.Clone(st.entriesAfter(base.folded))

	folded := st.entries[:len(st.entries)-len(next.entries)]
	st.cache.advance(base, folded)
	st.counts.advance(base, folded)
	if len(folded) == 0 {
		return next
	}

	// Adding rows in their order takes far less than finding each folded row in a large tree.
	next.size, next.tail = st.size-sizeOf(folded), newTail()
	st.tail.Ascend(func(c *change) (more bool) {
		if c.index >= base.folded.index {
			next.tail.ReplaceOrInsert(c)
		}
		return true
	})
	return next
}

// changesAfter returns the changes of keys after a revision and up to the state's own, the newest
// first. The revision must not precede the base.
func (st *state) changesAfter(revision int64) iter.Seq[*change] {
	return func(yield func(*change) bool) {
		visit := func(e *entry) (more bool) {
			for _, c := range slices.Backward(e.changes) {
				if c.revision > revision && c.revision <= st.revision && !yield(c) {
					return false
				}
			}
			return e.from.revision > revision
		}

		more := true
		for _, entries := range [][]*entry{st.pending, st.entries} {
			for i := len(entries) - 1; more && i >= 0; i-- {
				more = visit(entries[i])
			}
		}
	}
}

// rewind returns a state whose keys are those of an earlier revision, which must not precede the
// base. It serves only to read keys.
func (st *state) rewind(revision int64) *state {
	past := st.clone()
	past.revision = revision
	for c := range st.changesAfter(revision) {
		if isOmitted(c.previous) {
			past.tail = st.tailUpTo(revision)
			break
		}
		past.tail.ReplaceOrInsert(&change{row: c.row, value: c.previous})
	}
	return past
}

// tailUpTo returns a tail that has only the changes of keys up to a revision. Unlike the undoing of
// later changes, this needs no previous values.
func (st *state) tailUpTo(revision int64) *btree.BTreeG[*change] {
	tail := newTail()
	for _, e := range slices.Concat(st.entries, st.pending) {
		if e.from.revision >= revision {
			break
		}
		for _, c := range e.changes {
			if c.revision != 0 && c.revision <= revision {
				tail.ReplaceOrInsert(c)
			}
		}
	}
	return tail
}

// changed returns the value of a row, if the tail has it.
func (st *state) changed(row []byte) (value []byte, found bool) {
	if c, found := st.tail.Get(&change{row: row}); found {
		return c.value, true
	}
	return nil, false
}

// firstChange returns the tail's first row in the order of a scan, or nil.
func (st *state) firstChange(r client.Scan) (first *change) {
	if r.Reverse {
		st.tail.DescendLessOrEqual(&change{row: r.To}, func(c *change) (more bool) {
			more = bytes.Equal(c.row, r.To)
			if !more && bytes.Compare(c.row, r.From) >= 0 {
				first = c
			}
			return more
		})
		return first
	}

	st.tail.AscendRange(&change{row: r.From}, &change{row: r.To}, func(c *change) bool {
		first = c
		return false
	})
	return first
}
