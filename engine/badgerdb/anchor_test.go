package badgerdb_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
)

// requireAnchored checks what keeps Badger from dropping a tombstone above an older table of level
// 0: those tables overlap each other and a deeper level. tests/aging shows the effect.
func requireAnchored(t *testing.T, e engine.Engine) (level0 int) {
	t.Helper()
	below := false
	for _, table := range e.(*badgerdb.Engine).Tables() {
		holds := string(y.ParseKey(table.Right)) == "\xff"
		if table.Level == 0 {
			level0++
			require.True(t, holds, "table %d of level 0 ends at %q", table.ID, table.Right)
		}
		below = below || holds && table.Level > 0
	}
	require.True(t, below, "no deeper level holds the anchor")
	return level0
}

func TestLevel0AlwaysOverlapsItselfAndADeeperLevel(t *testing.T) {
	testlength.SkipIfShort(t)
	for name, e := range map[string]engine.Engine{"value files": open(t, t.TempDir(), small), "first release": openOlder(t, small)} {
		t.Run(name, func(t *testing.T) {
			defer func() { require.NoError(t, e.Close()) }()
			// The keys ascend, so that the rows of two tables never overlap. Flushes may lag.
			for row, most := 0, 0; row < 8000 || most <= 2; row++ {
				require.Less(t, row, 100_000, "level 0 never has several tables")
				put(t, e, fmt.Sprintf("%06d", row), strings.Repeat("v", 500+row%2*row%1000))
				if row%50 == 0 {
					most = max(most, requireAnchored(t, e))
				}
			}
			_, err := e.DeleteRange(engine.Raw, nil, nil)
			require.NoError(t, err)
			require.NoError(t, e.Compact(t.Context()))
			requireAnchored(t, e)
			require.True(t, e.(*badgerdb.Engine).DropsVersions())
		})
	}
}

// earlierRelease returns a directory without the anchor, in which level 0 holds a deleted row.
func earlierRelease(t *testing.T) string {
	dir := t.TempDir()
	for version, change := range []func(*badger.Txn) error{
		func(txn *badger.Txn) error { return txn.Set([]byte("\x04deleted"), []byte("unreadable")) },
		func(txn *badger.Txn) error { return txn.Delete([]byte("\x04deleted")) },
	} {
		db, err := badger.OpenManaged(badger.DefaultOptions(dir).WithLogger(nil).WithCompression(0).WithValueLogFileSize(1 << 20))
		require.NoError(t, err)
		txn := db.NewTransactionAt(uint64(version), true)
		require.NoError(t, change(txn))
		require.NoError(t, txn.CommitAt(uint64(version+1), nil))
		require.NoError(t, db.Close())
	}
	return dir
}

func TestTablesOfAnEarlierReleaseKeepTheirTombstonesUntilTheyLeaveLevel0(t *testing.T) {
	e := open(t, earlierRelease(t), small)
	defer func() { require.NoError(t, e.Close()) }()
	inner := e.(*badgerdb.Engine)
	put(t, e, "k", "v")
	require.False(t, inner.DropsVersions())
	require.NoError(t, e.Flush(t.Context()))
	require.Contains(t, inner.Dump(), `"\x04deleted" deleted`)
	require.True(t, inner.DropsVersions())
	requireAnchored(t, e)
}

func TestAnEarlierReleaseIsCompactedOnRequest(t *testing.T) {
	e := open(t, earlierRelease(t), small)
	defer func() { require.NoError(t, e.Close()) }()
	require.NoError(t, e.Compact(t.Context()))
	require.NotContains(t, e.(*badgerdb.Engine).Dump(), "deleted")
	require.Empty(t, contents(t, e))
}
