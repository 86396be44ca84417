package badgerdb_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// manyTables returns a closed directory with many tables on one level.
func manyTables(t *testing.T) (dir string) {
	dir = t.TempDir()
	e := open(t, dir, lazy)
	fill(t, e, "key", 2000, shortValue)
	settle(t, e)
	require.NoError(t, e.Close())
	return dir
}

func TestTablesAreVerifiedOnlyWhenAReadReachesThem(t *testing.T) {
	e := open(t, manyTables(t), lazy).(*badgerdb.Engine)
	defer e.Release()
	tables := len(e.Tables())
	require.Greater(t, tables, 10)
	require.Equal(t, tables, e.Unverified(), "the start has read tables")

	view := e.Snapshot()
	defer view.Close()
	_, found, err := view.Get(engine.Raw, []byte("key01000"))
	require.NoError(t, err)
	require.True(t, found)
	require.Equal(t, tables-1, e.Unverified())

	for _, reverse := range []bool{false, true} {
		it := view.Iterator(engine.Raw, engine.IterOptions{Reverse: reverse})
		require.True(t, it.First())
		require.NoError(t, it.Close())
	}
	require.InDelta(t, tables-3, e.Unverified(), 1, "the bounds of an iterator must not count")

	paced, err := e.Scrub()
	require.NoError(t, err)
	require.Zero(t, e.Unverified())
	require.Greater(t, paced, int64(2000*shortValue))
}

// The scan begins in healthy tables, and Badger would skip the rest of the damaged one.
func TestAScanVerifiesEachTableThatItEnters(t *testing.T) {
	dir := manyTables(t)
	tables, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	require.NoError(t, err)
	overwrite(t, tables[len(tables)/2], 4*pageBytes, make([]byte, pageBytes))

	for _, reverse := range []bool{false, true} {
		e := open(t, dir, lazy)
		rows, err := scanRows(e, engine.IterOptions{Reverse: reverse, KeyOnly: true})
		require.ErrorAs(t, err, new(*engine.Corrupt))
		require.NotEmpty(t, rows)
		for i, row := range rows {
			if reverse {
				i = 1999 - i
			}
			require.Equal(t, fmt.Sprintf("key%05d=", i), row)
		}
		require.NoError(t, e.Close())
	}
}

func TestTheScrubberFindsDamageThatNobodyReads(t *testing.T) {
	dir := t.TempDir()
	e := open(t, dir, small.WithInterval(time.Millisecond)).(*badgerdb.Engine)
	defer e.Release()
	fill(t, e, "key", 40, shortValue)
	change(t, dir, e.Tables()[0].ID, "key00020", 0, 0x80)

	wait.Until(t, "the damage is found", func() bool { return len(e.DamagedRanges()) > 0 })
	damaged := e.DamagedRanges()[0]
	require.Equal(t, engine.Raw, damaged.CF)
	require.True(t, damaged.Contains([]byte("key00020")))
	require.False(t, damaged.Contains([]byte("key00005")) || damaged.Contains([]byte("key00030")))
}

func TestDeletingKnownDamageRemovesEveryRowOrFailsTheEngine(t *testing.T) {
	for name, offset := range map[string]int{"harmless": len("key0002"), "ends the iteration": -1} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			e := open(t, dir, lazy).(*badgerdb.Engine)
			defer e.Release()
			fill(t, e, "key", 40, shortValue)
			change(t, dir, e.Tables()[0].ID, "key00020", offset, 1)
			require.Error(t, verify(e, "", ""))

			_, err := e.DeleteRange(engine.Raw, nil, nil)
			if name == "harmless" {
				require.NoError(t, err)
				require.Empty(t, e.DamagedRanges())
				require.Empty(t, contents(t, e))
				return
			}
			require.ErrorAs(t, err, new(*engine.Corrupt))
			_, err = scanRows(e, engine.IterOptions{Lower: []byte("key00030")})
			require.ErrorAs(t, err, new(*engine.Corrupt), "deleted rows are served")
		})
	}
}

// The first key of a table moves to an earlier family, and so ends the scans of keys before it.
func TestDamageBesideARangeIsFound(t *testing.T) {
	dir := t.TempDir()
	e := open(t, dir, lazy).(*badgerdb.Engine)
	defer e.Release()
	fill(t, e, "key", 20, shortValue)
	put(t, e, "a", "value")

	id := e.Tables()[0].ID
	change(t, dir, id, "key00000", -1, byte(engine.Raw))
	_, err := scanRows(e, engine.IterOptions{Upper: []byte("b"), Verify: true})
	require.ErrorAs(t, err, new(*engine.Corrupt))
}

// BenchmarkReadTables reads a million rows of 128 bytes from tables, after a restart.
func BenchmarkReadTables(b *testing.B) {
	const rows = 1_000_000
	key := func(row int) []byte { return fmt.Appendf(nil, "user%016d", row) }
	dir, o := b.TempDir(), badgerdb.Options{}.WithInterval(time.Hour)
	e := open(b, dir, o)
	for first := 0; first < rows; first += 1000 {
		var batch engine.Batch
		for row := range 1000 {
			batch.Put(engine.Raw, key(first+row), make([]byte, 128))
		}
		_, err := e.Write(&batch)
		require.NoError(b, err)
	}
	require.NoError(b, cmp.Or(e.Flush(b.Context()), e.Close()))
	e = open(b, dir, o)
	defer e.Close()
	view := e.Snapshot()
	defer view.Close()

	for _, percent := range []int{10, 100} { // with 10, most tables stay unverified
		b.Run(fmt.Sprintf("get/percent=%d", percent), func(b *testing.B) {
			for b.Loop() {
				if _, found, err := view.Get(engine.Raw, key(rand.IntN(rows/100*percent))); !found {
					b.Fatal(err)
				}
			}
		})
	}
	for _, verify := range []bool{false, true} {
		b.Run(fmt.Sprintf("scan=1024/verify=%v", verify), func(b *testing.B) {
			for b.Loop() {
				first := rand.IntN(rows - 1024)
				it := view.Iterator(engine.Raw, engine.IterOptions{Lower: key(first), Upper: key(first + 1024), Verify: verify})
				for ok := it.First(); ok; ok = it.Next() {
					if _, err := it.Value(); err != nil {
						b.Fatal(err)
					}
				}
				require.NoError(b, cmp.Or(it.Err(), it.Close()))
			}
		})
	}
}

func overwrite(t *testing.T, name string, at int, content []byte) {
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteAt(content, int64(at))
	require.NoError(t, cmp.Or(err, f.Close()))
}
