package etcdstore

import (
	"bytes"
	"context"
	"iter"
	"time"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
)

// SurveyCopy reports whether the rows of a backup are a complete keyspace, in which Repair would
// change nothing. It sorts in tempDir like Repair.
//
// If so, it also returns the rows that a restore need not write. These are the folded entries but
// the last, which is what trimming would leave after Restart has compacted the history.
func SurveyCopy(ctx context.Context, rows Rows, tempDir string) (unneeded keyspace.Range, intact bool, _ error) {
	s := newSurvey(tempDir)
	defer s.lastChanges.close()

	fold, err := getRow(ctx, rows, rowKey(etcdrow.Fold))
	if err != nil {
		return unneeded, false, err
	}
	s.takeFold(fold)
	if s.Damaged {
		return unneeded, false, nil
	}

	var end lastRows
	if err := s.replayJournal(ctx, end.takeFrom(rows(ctx, rowKey(etcdrow.Journal), nil))); err != nil {
		return unneeded, false, err
	}
	if end.foreign || s.takeHistory(end.history, fold, RebuildOptions{}) != nil {
		return unneeded, false, nil
	}

	if err := s.checkRows(ctx, time.Now(), rows(ctx, nil, rowKey(etcdrow.Journal))); err != nil || s.Damaged {
		return unneeded, false, err
	}
	return keyspace.Range{Start: rowKey(etcdrow.Journal), End: journalRow(s.lastFolded)}, true, nil
}

// lastRows describes the rows that follow the journal. A read of their own would decode a file of
// the backup again.
type lastRows struct {
	history []byte
	foreign bool
}

// takeFrom returns the journal's rows, of a sequence that continues to the end of the keyspace.
func (l *lastRows) takeFrom(rows iter.Seq2[client.Entry, error]) iter.Seq2[client.Entry, error] {
	return func(yield func(client.Entry, error) bool) {
		for row, err := range rows {
			switch {
			case err != nil || row.Key[0] == etcdrow.Journal:
				if !yield(row, err) {
					return
				}
			case IsRoot(row.Key):
				l.history = row.Value
			case !bytes.Equal(row.Key, rowKey(etcdrow.Turn)):
				l.foreign = true
			}
		}
	}
}
