package etcdstore

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// replayRows is the number of rows that a replay compares with the stored ones at a time.
const replayRows = 256

// replay finds the rows that differ from their last change in the journal.
//
// Folded entries stay until they are compacted, so they can bring back the rows of a lost region.
// But an entry that precedes a gap may be outdated. For example, if entry 5 puts a key, and entry 6
// deletes it, is folded and is then lost, the key must not return. So only those folded entries
// count that lead to the folded position without a gap.
type replay struct {
	*survey
	pending map[string]pendingChange // by row; not yet compared
}

type pendingChange struct {
	repair
	revision int64
}

func (s *survey) replayJournal(ctx context.Context) error {
	r := replay{survey: s, pending: make(map[string]pendingChange)}
	if err := s.visitEntries(ctx, func(e *entry) error { return r.add(ctx, e) }); err != nil {
		return err
	}
	if err := r.compare(ctx); err != nil {
		return err
	}

	if s.end.index < s.folded.index || s.end.index == 0 {
		s.JournalLost = true
		clear(s.changes)
	}
	if s.end.index == s.folded.index && s.end != s.folded {
		s.JournalLost = true
	}
	s.end = position{max(s.end.revision, s.folded.revision), max(s.end.index, s.folded.index)}

	for row, c := range s.changes {
		s.Damaged = s.Damaged || c.overdue
		if c.overdue && row[0] == etcdrow.Key {
			s.Replayed++
		}
	}
	return nil
}

func (r *replay) add(ctx context.Context, e *entry) error {
	foldKnown := r.folded != position{}
	folded := e.from.index < r.folded.index

	// A history whose predecessor is folded may begin with rows that no entry has written.
	newRows := e.history == e.start && e.from.index <= r.folded.index
	foldedGap := e.from != r.end && r.end.index < r.folded.index
	if newRows || foldedGap {
		clear(r.changes)
		clear(r.pending)
	}

	// Trimming leaves gaps too, but only among the folded entries.
	expected := r.end
	if expected.index <= r.folded.index {
		expected = r.folded
	}
	if foldKnown && !folded && e.from != expected {
		r.JournalLost = true
	}
	r.end = position{max(r.end.revision, e.to.revision), max(r.end.index, e.to.index)}
	r.format = max(r.format, e.format)

	for _, c := range e.changes {
		r.pending[string(c.row)] = pendingChange{repair{bytes.Clone(c.value), folded || !foldKnown}, c.revision}
		if len(r.pending) < replayRows {
			continue
		}
		if err := r.compare(ctx); err != nil {
			return err
		}
	}
	return nil
}

// compare moves the pending changes that the stored rows lack to the survey.
func (r *replay) compare(ctx context.Context) error {
	var rows [][]byte
	for _, row := range slices.Sorted(maps.Keys(r.pending)) {
		rows = append(rows, []byte(row))
	}
	stored, err := r.tx.BatchGet(ctx, rows)
	if err != nil {
		return err
	}

	for i, row := range rows {
		c := r.pending[string(row)]
		if bytes.Equal(stored[i], c.value) || isNewerKey(row, stored[i], c.revision) {
			delete(r.changes, string(row))
		} else {
			r.changes[string(row)] = c.repair
		}
	}
	clear(r.pending)
	return nil
}

// isNewerKey reports whether a row is that of a key that was changed after a revision.
func isNewerKey(row, value []byte, revision int64) bool {
	kv, err := decodeKeyValue(row, value)
	return row[0] == etcdrow.Key && err == nil && kv.ModRevision > revision
}

// visitEntries visits the complete entries in order, and drops all other rows of the journal.
func (s *survey) visitEntries(ctx context.Context, visit func(*entry) error) error {
	var parts partJoiner
	var joined [][]byte // the rows that parts has taken
	abandon := func() {
		s.DroppedRows = append(s.DroppedRows, joined...)
		parts, joined = partJoiner{}, nil
	}

	for row, err := range s.tx.Range(ctx, client.Prefix(rowKey(etcdrow.Journal))) {
		if err != nil {
			return err
		}

		// A foreign row may lie between two parts of an entry, and must not take them with it.
		var from position
		var part int64
		if parseRowKey(row.Key, &from.revision, &from.index, &part) != nil {
			s.drop(row.Key)
			continue
		}
		if part == 0 {
			abandon()
		}

		joined = append(joined, bytes.Clone(row.Key))
		switch e, err := parts.add(row); {
		case err != nil:
			abandon()
		case e != nil:
			joined = nil
			if err := visit(e); err != nil {
				return err
			}
		case parts.next != 0: // more parts follow
		case bytes.Compare(row.Key, journalRow(s.folded)) < 0: // the entry is being trimmed
			joined = nil
		default:
			abandon()
		}
	}

	abandon()
	return nil
}
