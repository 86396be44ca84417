package etcdstore

import (
	"bytes"
	"context"
	"slices"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// survey compares the rows of one snapshot with each other, and collects the changes that make
// them a consistent keyspace in which all entries are folded. It writes nothing. Its memory grows
// with those changes and with the keys that have leases.
type survey struct {
	Repairs
	tx *client.Tx

	history   history
	folded    position // zero if its row is lost
	end       position // no entry and no folded position is later
	newestKey int64    // the highest revision of a key
	format    Format

	changes map[string]repair // by row
	guards  []client.Pair     // see update
}

// repair is the value that a row must get. A nil value deletes the row.
type repair struct {
	value   []byte
	overdue bool // it comes from an entry that is folded, so the row should have had it
}

func takeSurvey(ctx context.Context, kv *client.Client, o RebuildOptions) (*survey, error) {
	tx, err := kv.Begin(ctx)
	if err != nil {
		return nil, err
	}

	s := &survey{tx: tx, changes: make(map[string]repair)}
	if err := s.readRoots(ctx, o); err != nil {
		return nil, err
	}
	if err := s.replayJournal(ctx); err != nil {
		return nil, err
	}
	if _, err := s.readGuard(ctx, journalRow(s.end)); err != nil {
		return nil, err
	}
	if err := s.checkRows(ctx); err != nil {
		return nil, err
	}

	for _, row := range s.DroppedRows {
		s.changes[string(row)] = repair{}
	}
	slices.SortFunc(s.DroppedRows, bytes.Compare)
	slices.SortFunc(s.Orphans, bytes.Compare)

	s.JournalLost = s.JournalLost || s.newestKey > s.end.revision
	s.Damaged = s.Damaged || s.JournalLost || s.HistoryLost || len(s.DroppedRows)+len(s.Orphans)+s.IndexRows > 0
	return s, nil
}

func (s *survey) readGuard(ctx context.Context, row []byte) (value []byte, err error) {
	value, _, err = s.tx.Get(ctx, row)
	s.guards = append(s.guards, client.Pair{Key: row, Value: value})
	return value, err
}

// readRoots reads the history and the folded position. It rejects a keyspace that is being loaded.
func (s *survey) readRoots(ctx context.Context, o RebuildOptions) error {
	fold, err := s.readGuard(ctx, rowKey(etcdrow.Fold))
	if err != nil {
		return err
	}
	root, err := s.readGuard(ctx, rowKey(etcdrow.History))
	if err != nil {
		return err
	}

	switch h, err := decodeHistory(root); {
	case root == nil && IsPlaceholder(rowKey(etcdrow.Fold), fold):
		return errRestoring
	case err == nil && h.isUndoing() && (o.Force || h.endedBy(o.RecoveredAt)):
		s.history, s.Damaged = h, true
	case err == nil && h.firstEvent == unfinished:
		return h.unfinishedError()
	case err == nil:
		s.history = h
	case o.Force, o.RecoveredAt != 0 && root == nil:
		s.HistoryLost = true
	case root == nil:
		return errHistoryMissing
	default:
		return errHistoryUnreadable
	}

	if _, err := parseMarkedValue(fold, &s.format, &s.folded.revision, &s.folded.index, new(int64)); err != nil {
		s.folded, s.format, s.Damaged = position{}, 0, true
	}
	return nil
}

func (s *survey) drop(row []byte) { s.DroppedRows = append(s.DroppedRows, bytes.Clone(row)) }

// checkRows checks all rows outside the journal, with the values that the journal gives them.
func (s *survey) checkRows(ctx context.Context) error {
	leases := newLeaseSurvey()
	for _, rows := range []client.Scan{{To: rowKey(etcdrow.Journal)}, {From: rowKey(etcdrow.History)}} {
		for row, err := range s.tx.Range(ctx, rows) {
			if err != nil {
				return err
			}
			if _, changed := s.changes[string(row.Key)]; !changed && !s.accept(leases, row.Key, row.Value) {
				s.drop(row.Key)
			}
		}
	}

	for row, c := range s.changes {
		if c.value != nil && !s.accept(leases, []byte(row), c.value) {
			s.drop([]byte(row))
		}
	}

	s.reconcileLeases(leases)
	return nil
}

// accept takes note of a row outside the journal, and reports whether it has the format.
func (s *survey) accept(leases *leaseSurvey, row, value []byte) bool {
	if len(row) == 0 {
		return false
	}

	switch row[0] {
	case etcdrow.Fold, etcdrow.History, etcdrow.Turn:
		return len(row) == 1 || bytes.Equal(row, termRow) || bytes.Equal(row, summaryRow)
	case etcdrow.Lease, etcdrow.Due, etcdrow.Bound:
		return leases.accept(row, value)
	case etcdrow.Key:
		kv, err := decodeKeyValue(row, value)
		if err != nil || len(kv.Key) == 0 || len(kv.Key) > MaxKey {
			return false
		}

		s.Keys++
		s.newestKey = max(s.newestKey, kv.ModRevision)
		if kv.Lease != 0 {
			leases.keys[kv.Lease] = append(leases.keys[kv.Lease], bytes.Clone(kv.Key))
		}
		return true
	}
	return false
}
