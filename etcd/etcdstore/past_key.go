package etcdstore

import (
	"bytes"
	"context"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// getAt returns the value that the row of a key had at a revision, or nil. To rebuild the state of
// that revision takes all writes of about a second, so it first looks for a later value that is no newer.
func (e *evaluation) getAt(row []byte, revision int64) []byte {
	st, value := e.state, e.get(row)
	if revision == st.revision || unchangedSince(value, revision) {
		return value
	}

	folded := st.base.folded.revision
	if _, changed := st.changed(row); changed {
		for c := range st.changesAfter(max(revision, folded)) {
			if bytes.Equal(c.row, row) {
				value = c.previous
			}
		}
	}
	if isOmitted(value) {
		check(e.readStore(row, func() (err error) {
			value, err = st.rewind(max(revision, folded)).get(e.ctx, e.store.kv, row)
			return err
		}))
	}
	if revision >= folded || unchangedSince(value, revision) {
		return value
	}

	check(e.readStore(rowKey(etcdrow.Journal), func() (err error) {
		value, err = e.store.getFolded(e.ctx, st, row, revision)
		return compactedIfCollected(err)
	}))
	return value
}

// unchangedSince reports whether a key with this value had it already at an earlier revision. A
// missing key does not show when it was deleted.
func unchangedSince(value []byte, revision int64) bool {
	var created, modified int64
	_, err := parseKeyNumbers(value, &created, &modified)
	return err == nil && modified <= revision
}

// getFolded is getAt for a revision before the base of st.
func (s *Store) getFolded(ctx context.Context, st *state, row []byte, revision int64) (value []byte, err error) {
	past := s.past.get(st.base.history.id, revision)
	if past == nil {
		var known bool
		err := s.readEntry(ctx, st, revision+1, func(e *entry) (err error) {
			if value, known = e.valueAt(row, revision); !known {
				value, known, err = s.getAfterFold(ctx, st, e, row, revision)
			}
			if err == nil && !known {
				past, err = s.rebuildPast(ctx, e, revision)
			}
			return err
		})
		if err != nil || known {
			return value, err
		}
	}

	return past.get(ctx, s.kv, row)
}

// get returns the value of a row, or nil. It does not use the cache.
func (st *state) get(ctx context.Context, kv *client.Client, row []byte) ([]byte, error) {
	if value, changed := st.changed(row); changed {
		return value, nil
	}

	values, err := st.getBase(ctx, kv, [][]byte{row})
	if err != nil {
		return nil, err
	}
	return values[0], nil
}

// valueAt returns a row's value at one of the entry's revisions, or at the one before them, if the
// entry changes the row and has that value.
func (e *entry) valueAt(row []byte, revision int64) (value []byte, known bool) {
	for _, c := range e.changes {
		switch {
		case !bytes.Equal(c.row, row):
		case c.revision > revision:
			return c.previous, !isOmitted(c.previous)
		default:
			value, known = c.value, true
		}
	}
	return value, known
}

// getAfterFold looks for a row's value at a revision in the snapshot by which that revision's entry
// is usually folded.
func (s *Store) getAfterFold(
	ctx context.Context, st *state, e *entry, row []byte, revision int64,
) (value []byte, known bool, err error) {
	at := client.TimestampOf(e.start.Time().Add(2 * foldAge))
	if at >= st.base.at { // getAt has tried the base
		return nil, false, nil
	}

	err = s.kv.ViewWith(ctx, client.ViewOptions{At: at}, func(tx *client.Tx) error {
		then, err := readCheckpoint(ctx, tx)
		if err != nil || then.folded.revision < revision {
			return err
		}

		value, _, err = tx.Get(ctx, row)
		known = unchangedSince(value, revision)
		return err
	})
	return value, known, err
}
