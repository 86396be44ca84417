package badgerdb_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
)

// TestCompactionsPassTheAudit has two compactors at work on tables of equal size,
// and new tables that are compacted again at once.
func TestCompactionsPassTheAudit(t *testing.T) {
	if testing.Short() {
		t.Skip("much data from one goroutine")
	}
	e := open(t, t.TempDir(), small)
	defer e.Close()
	value := strings.Repeat("v", 1000)
	const rows = 64
	batches := 0
	for ; batches < 400 || e.Stats().Compactions <= 10; batches++ { // late compactions are fewer
		require.Less(t, batches, 4000, "too few compactions")
		var b engine.Batch
		for row := range rows {
			b.Put(engine.Raw, fmt.Appendf(nil, "%d/%06d/%02d", batches%2, batches, row), []byte(value))
		}
		write(t, e, &b)
	}
	s := e.Snapshot()
	defer s.Close()
	it := s.Iterator(engine.Raw, engine.IterOptions{})
	defer it.Close()
	found := 0
	for ok := it.First(); ok; ok = it.Next() {
		found++
	}
	require.NoError(t, it.Err())
	require.Equal(t, batches*rows, found)
}

// TestAudit tells the story of a table with 3,766 keys: a compaction announces it,
// and it is made, or not.
func TestAudit(t *testing.T) {
	full := badger.TableInfo{ID: 7, KeyCount: 3766}
	for _, c := range []struct {
		name string
		lost bool
		run  func(a *badgerdb.Audited, made, removed func(badger.TableInfo))
	}{
		{"made", false, func(a *badgerdb.Audited, made, _ func(badger.TableInfo)) {
			a.Announce(0, 3766)
			made(full)
			a.Done(0)
		}},
		{"not made", true, func(a *badgerdb.Audited, _, _ func(badger.TableInfo)) {
			a.Announce(0, 3766)
			a.Done(0)
		}},
		{"not made, though another compactor made one like it", true, func(a *badgerdb.Audited, made, _ func(badger.TableInfo)) {
			a.Announce(0, 3766)
			a.Announce(1, 3766)
			made(full)
			a.Done(0)
			a.Done(1)
		}},
		{"not made, though one like it was there", true, func(a *badgerdb.Audited, made, _ func(badger.TableInfo)) {
			a.Announce(0, 3766)
			made(full)
			a.Done(0)
			a.Announce(0, 3766)
			a.Done(0)
		}},
		{"compacted away before its maker says that it is done", false, func(a *badgerdb.Audited, made, removed func(badger.TableInfo)) {
			a.Announce(0, 3766)
			made(full)
			a.Announce(1, 5000)
			made(badger.TableInfo{ID: 8, KeyCount: 5000})
			removed(full)
			a.Done(1)
			a.Done(0)
		}},
		{"compacted away to nothing before its maker says that it is done", false, func(a *badgerdb.Audited, made, removed func(badger.TableInfo)) {
			a.Announce(0, 3766)
			made(full)
			a.Announce(1, 0)
			removed(full)
			a.Done(1)
			a.Done(0)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			tables := map[uint64]badger.TableInfo{1: {ID: 1, KeyCount: 3766}}
			var failed error
			audited := badgerdb.NewAudited(
				func() []badger.TableInfo { return slices.Collect(maps.Values(tables)) },
				func(err error) { failed = err },
			)
			c.run(audited,
				func(made badger.TableInfo) { tables[made.ID] = made },
				func(removed badger.TableInfo) { delete(tables, removed.ID) })
			if !c.lost {
				require.NoError(t, failed)
				return
			}
			var corrupt *engine.Corrupt
			require.ErrorAs(t, failed, &corrupt)
			require.Contains(t, corrupt.What, "compaction lost a table with 3766 keys")
		})
	}
}

// TestTableLostInCompactionIsNoticed makes the directory unwritable for tables, by
// taking the names that the next ones would have.
func TestTableLostInCompactionIsNoticed(t *testing.T) {
	dir := t.TempDir()
	fatal := make(chan error, 1)
	o := small
	o.OnFatal = func(err error) { fatal <- err }
	e := open(t, dir, o)
	for i := range 4 {
		put(t, e, fmt.Sprint(i), "v")
		require.NoError(t, e.Flush(t.Context())) // one table, or its compaction
	}
	put(t, e, "last", "v")
	next := nextTable(t, dir)
	// The flush makes the next table, and the compaction after it the one behind.
	require.NoError(t, os.WriteFile(filepath.Join(dir, fmt.Sprintf("%06d.sst", next+1)), []byte("in the way"), 0o600))

	err := e.Flush(t.Context())
	var corrupt *engine.Corrupt
	require.ErrorAs(t, err, &corrupt)
	require.Contains(t, corrupt.What, "compaction lost a table")
	require.ErrorIs(t, <-fatal, corrupt)
	_, err = e.Write(&engine.Batch{})
	require.ErrorIs(t, err, corrupt)

	e.(*badgerdb.Engine).Release()
	_, err = badgerdb.Open(dir, small)
	require.ErrorAs(t, err, &corrupt, "a damaged directory was opened")
	require.Contains(t, corrupt.What, "damaged earlier")
}

// nextTable is the number of the table that Badger makes next.
func nextTable(t *testing.T, dir string) int {
	t.Helper()
	tables, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	require.NoError(t, err)
	next := 1
	for _, table := range tables {
		var n int
		_, err := fmt.Sscanf(filepath.Base(table), "%06d.sst", &n)
		require.NoError(t, err)
		next = max(next, n+1)
	}
	return next
}
