package etcdstore

import (
	"bytes"
	"context"
	"iter"

	"github.com/flotillakv/flotilla/kv/client"
)

// replayJournal finds the last change of each row.
//
// Folded entries stay until they are compacted, so they can bring back the rows of a lost region.
// But an entry that precedes a gap may be outdated. For example, if entry 5 puts a key, and entry 6
// deletes it, is folded and is then lost, the key must not return. So only those folded entries
// count that lead to the folded position without a gap.
func (s *survey) replayJournal(ctx context.Context, journal iter.Seq2[client.Entry, error]) error {
	if err := s.visitEntries(journal, s.drop, func(e *entry) error { return s.addEntry(ctx, e) }); err != nil {
		return err
	}

	if s.end.index < s.folded.index || s.end.index == 0 {
		s.JournalLost = true
		s.lastChanges.clear()
	}
	if s.end.index == s.folded.index && s.end != s.folded {
		s.JournalLost = true
	}
	s.end = position{max(s.end.revision, s.folded.revision), max(s.end.index, s.folded.index)}
	return nil
}

func (s *survey) addEntry(ctx context.Context, e *entry) error {
	foldKnown := s.folded != position{}
	folded := e.from.index < s.folded.index

	// A history whose predecessor is folded may begin with rows that no entry has written.
	newRows := e.history == e.start && e.from.index <= s.folded.index
	foldedGap := e.from != s.end && s.end.index < s.folded.index
	if newRows || foldedGap {
		s.lastChanges.clear()
	}

	// Trimming leaves gaps too, but only among the folded entries.
	expected := s.end
	if expected.index <= s.folded.index {
		expected = s.folded
	}
	if foldKnown && !folded && e.from != expected {
		s.JournalLost = true
	}
	s.end = position{max(s.end.revision, e.to.revision), max(s.end.index, e.to.index)}
	s.version = max(s.version, e.version)
	if e.to == s.folded {
		s.lastFolded = e.from
	}

	for _, c := range e.changes {
		if err := s.lastChanges.add(ctx, c, folded || !foldKnown); err != nil {
			return err
		}
	}
	return nil
}

// visitEntries visits the complete entries in order, and passes all other rows of the journal to drop.
func (s *survey) visitEntries(journal iter.Seq2[client.Entry, error], drop func(row []byte), visit func(*entry) error) error {
	var parts partJoiner
	var joined [][]byte // the rows that parts has taken
	abandon := func() {
		for _, row := range joined {
			drop(row)
		}
		parts, joined = partJoiner{}, nil
	}

	for row, err := range journal {
		if err != nil {
			return err
		}

		// A foreign row may lie between two parts of an entry, and must not take them with it.
		var from position
		var part int64
		if parseRowKey(row.Key, &from.revision, &from.index, &part) != nil {
			drop(row.Key)
			continue
		}
		if part == 0 {
			abandon()
		}

		joined = append(joined, bytes.Clone(row.Key))
		switch e, err := parts.add(client.Pair{Key: row.Key, Value: row.Value}); {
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
