package etcdstore

import (
	"bytes"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// survey compares the rows of one snapshot with each other, and collects the changes that make
// them a consistent keyspace in which all entries are folded. It reads the journal once and the other
// rows once, and does not write to the keyspace. Its memory grows with the number of those changes and
// with the keys that have leases, but not with the values of keys.
type survey struct {
	Repairs
	tx *client.Tx // nil in SurveyCopy

	history    history
	folded     position // zero if its row is lost
	lastFolded position // the beginning of the entry that leads to folded
	end        position // no entry and no folded position is later
	version    byte     // the highest of the entries and the keys
	newestKey  int64    // the highest revision of a key

	lastChanges *lastChanges      // of the journal
	changes     map[string]repair // by row
	guards      []client.Pair     // see update
}

// repair is the value that a row must get. A nil value deletes the row.
type repair struct {
	value []byte

	// If digest is not 0, value is only the head of a value in the journal, which has this digest.
	digest uint64
}

func newSurvey(tempDir string) *survey {
	return &survey{lastChanges: newLastChanges(tempDir), changes: make(map[string]repair)}
}

func takeSurvey(ctx context.Context, kv *client.Client, o RebuildOptions) (_ *survey, err error) {
	s := newSurvey(o.TempDir)
	defer s.lastChanges.close()
	if s.tx, err = kv.BeginWith(ctx, snapshotIsolation); err != nil {
		return nil, err
	}

	fold, err := s.readGuard(ctx, rowKey(etcdrow.Fold))
	if err != nil {
		return nil, err
	}
	root, err := s.readGuard(ctx, rowKey(etcdrow.History))
	if err != nil {
		return nil, err
	}
	s.takeFold(fold)
	if err := s.takeHistory(root, fold, o); err != nil {
		return nil, err
	}

	if err := s.replayJournal(ctx, s.storedJournal(ctx)); err != nil {
		return nil, err
	}
	if _, err := s.readGuard(ctx, journalRow(s.end)); err != nil {
		return nil, err
	}

	before := s.tx.Entries(ctx, client.Scan{To: rowKey(etcdrow.Journal)})
	after := s.tx.Entries(ctx, client.Scan{From: rowKey(etcdrow.History)})
	return s, s.checkRows(ctx, s.tx.StartTS().Time(), before, after)
}

func (s *survey) storedJournal(ctx context.Context) iter.Seq2[client.Entry, error] {
	return s.tx.Entries(ctx, client.Prefix(rowKey(etcdrow.Journal)))
}

func (s *survey) readGuard(ctx context.Context, row []byte) (value []byte, err error) {
	value, _, err = s.tx.Get(ctx, row)
	s.guards = append(s.guards, client.Pair{Key: row, Value: value})
	return value, err
}

// takeFold takes the value of the row that has the folded position.
func (s *survey) takeFold(fold []byte) {
	if _, err := parseAnyVersion(fold, &s.folded.revision, &s.folded.index, new(int64)); err != nil {
		s.folded, s.Damaged = position{}, true
	}
}

// takeHistory takes the value of the history's row. It rejects a keyspace that is being loaded.
func (s *survey) takeHistory(root, fold []byte, o RebuildOptions) error {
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
	return nil
}

func (s *survey) drop(row []byte) { s.DroppedRows = append(s.DroppedRows, bytes.Clone(row)) }

// checkRows checks all rows outside the journal, with the values that the journal gives them, and
// completes the survey. The sequences are in order. now is the cluster's time.
func (s *survey) checkRows(ctx context.Context, now time.Time, stored ...iter.Seq2[client.Entry, error]) error {
	leases := newLeaseSurvey(now)
	err := s.lastChanges.join(ctx, stored, func(row, value []byte, last *lastChange) {
		if last != nil && !last.isIn(row, value) {
			s.replay(row, last)
			value = last.value
		}
		if value != nil && !s.accept(leases, row, value) {
			s.drop(row)
		}
	})
	if err != nil {
		return err
	}
	s.reconcileLeases(leases)

	for _, row := range s.DroppedRows {
		s.changes[string(row)] = repair{}
	}
	slices.SortFunc(s.DroppedRows, bytes.Compare)
	slices.SortFunc(s.Orphans, bytes.Compare)

	s.JournalLost = s.JournalLost || s.newestKey > s.end.revision
	s.Damaged = s.Damaged || s.JournalLost || s.HistoryLost || len(s.DroppedRows)+len(s.Orphans)+s.IndexRows > 0
	return nil
}

// replay notes a change of the journal that its row lacks.
func (s *survey) replay(row []byte, c *lastChange) {
	s.changes[string(row)] = repair{bytes.Clone(c.value), c.digest}
	s.Damaged = s.Damaged || c.overdue
	if c.overdue && row[0] == etcdrow.Key {
		s.Replayed++
	}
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
		kv, err := parseKey(row, value)
		if err == nil && len(value) > keyHeadBytes { // of a change in the journal, only the head is at hand
			_, err = kv.plain()
		}
		if err != nil || len(kv.Key) == 0 || len(kv.Key) > MaxKey {
			return false
		}

		s.Keys++
		s.version = max(s.version, value[0])
		s.newestKey = max(s.newestKey, kv.ModRevision)
		if kv.Lease != 0 {
			leases.keys[kv.Lease] = append(leases.keys[kv.Lease], bytes.Clone(kv.Key))
		}
		return true
	}
	return false
}
