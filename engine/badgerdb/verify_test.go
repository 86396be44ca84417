package badgerdb_test

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/dgraph-io/badger/v4/table"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
)

// change changes a table in place, at the first occurrence of some bytes plus an offset.
func change(t *testing.T, dir string, id uint64, near string, offset int, bits byte) {
	t.Helper()
	name := table.NewFilename(id, dir)
	content, err := os.ReadFile(name)
	require.NoError(t, err)
	at := bytes.Index(content, []byte(near))
	require.GreaterOrEqual(t, at, 0)
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte{content[at+offset] ^ bits}, int64(at+offset))
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

// visible returns the keys that a scan finds, with their values or "damaged".
func visible(e engine.Engine) map[string]string {
	view, rows := e.Snapshot(), map[string]string{}
	defer view.Close()
	it := view.Iterator(engine.Raw, engine.IterOptions{KeyOnly: true})
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		value, _, err := view.Get(engine.Raw, it.Key())
		if rows[string(it.Key())] = string(value); err != nil {
			rows[string(it.Key())] = "damaged"
		}
	}
	return rows
}

func verify(e engine.Engine, from, to string) error {
	view := e.Snapshot()
	defer view.Close()
	return engine.Verify(view, engine.Raw, []byte(from), []byte(to))
}

// Every byte of a table's first blocks is changed in turn, under an open engine. Whenever Verify
// finds nothing, all rows are there, and only the one with a damaged value fails.
func TestVerifyFindsAllDamageThatHidesRows(t *testing.T) {
	if testing.Short() {
		t.Skip("thousands of scans from one goroutine")
	}
	dir := t.TempDir()
	e := open(t, dir, lazy)
	defer e.(*badgerdb.Engine).Release()
	want := fill(t, e, "key", 40, 100)
	id := e.(*badgerdb.Engine).Tables()[0].ID
	require.NoError(t, verify(e, "", ""))
	found, harmless := 0, 0
	for offset := range 5000 {
		flip := func() { change(t, dir, id, "", offset, 1<<(offset%8)) }
		flip()
		if err := verify(e, "", ""); err != nil {
			require.ErrorAs(t, err, new(*engine.Corrupt))
			found++
		} else {
			got := visible(e)
			require.Len(t, got, len(want), "byte %d", offset)
			maps.DeleteFunc(got, func(key, value string) bool { return want[key] == value })
			require.Len(t, got, 1, "byte %d", offset)
			harmless++
		}
		flip()
	}
	require.Greater(t, found, 500)
	require.Greater(t, harmless, 3000)
}

func TestVerifyReadsOnlyItsRange(t *testing.T) {
	dir := t.TempDir()
	e := open(t, dir, lazy)
	defer e.(*badgerdb.Engine).Release()
	fill(t, e, "key", 40, shortValue)
	change(t, dir, e.(*badgerdb.Engine).Tables()[0].ID, "key00020", 0, 0x80)
	require.NoError(t, verify(e, "", "key00010"))
	require.NoError(t, verify(e, "key00030", ""))
	for _, bounds := range [][2]string{{"", ""}, {"key00020", "key00020\x00"}, {"key00021", "key00022"}, {"key00019", "key00020"}} {
		require.ErrorAs(t, verify(e, bounds[0], bounds[1]), new(*engine.Corrupt), "%q", bounds)
	}
}

// Damage can disappear between a read and its verification: the disk returns the right bytes again,
// or the damaged replica is removed. What the read has missed is missing all the same.
func TestVerifyRemembersDamageThatHasDisappeared(t *testing.T) {
	for _, disappearance := range []string{"repaired", "repaired and read", "deleted"} {
		t.Run(disappearance, func(t *testing.T) {
			dir := t.TempDir()
			e := open(t, dir, lazy)
			defer e.(*badgerdb.Engine).Release()
			fill(t, e, "key", 40, shortValue)
			id := e.(*badgerdb.Engine).Tables()[0].ID
			repair := func() { change(t, dir, id, "key00021", len("key0002"), 1) }

			change(t, dir, id, "key00020", len("key0002"), 1)
			view := e.Snapshot()
			defer view.Close()
			require.ErrorAs(t, verify(e, "", ""), new(*engine.Corrupt))

			switch disappearance {
			case "repaired":
				repair()
			case "repaired and read":
				view = e.Snapshot() // this one begins when the damage is already known
				defer view.Close()
				repair()
				require.Equal(t, 40, len(visible(e)))
			case "deleted":
				_, err := e.DeleteRange(engine.Raw, []byte("key00010"), []byte("key00030"))
				require.NoError(t, err)
			}
			require.ErrorAs(t, engine.Verify(view, engine.Raw, nil, nil), new(*engine.Corrupt))
			require.NoError(t, engine.Verify(view, engine.Raw, nil, []byte("key00010")), "another range")
			require.NoError(t, verify(e, "", ""), "a new view")
		})
	}
}

// A compaction gives its copies new checksums. So it must not copy damage that hides rows.
func TestACompactionOfDamageIsNoticed(t *testing.T) {
	for name, compact := range map[string]func(*testing.T, engine.Engine) error{
		"by itself": func(t *testing.T, e engine.Engine) (err error) {
			for row := 0; err == nil && e.Stats().Compactions < 2; row++ {
				var b engine.Batch
				b.Put(engine.Raw, fmt.Appendf(nil, "key%05d", 100+row%1000), make([]byte, shortValue))
				b.Put(engine.Raw, []byte("key"), nil)
				_, err = e.Write(&b)
			}
			return err
		},
		"on request": func(t *testing.T, e engine.Engine) error {
			put(t, e, "key", "")
			return e.Compact(t.Context())
		},
		"in a flush": func(t *testing.T, e engine.Engine) error {
			put(t, e, "key", "")
			return e.Flush(t.Context())
		},
	} {
		for damaged, near := range map[string]string{"key": "key00020", "value": "vvvvvvvv"} {
			t.Run(name+"/"+damaged, func(t *testing.T) {
				t.Parallel()
				dir := t.TempDir()
				e := open(t, dir, lazy)
				defer e.(*badgerdb.Engine).Release()
				fill(t, e, "key", 40, shortValue)
				change(t, dir, e.(*badgerdb.Engine).Tables()[0].ID, near, 0, 0x80)
				err := compact(t, e)
				if damaged == "value" { // it stays visible, and concerns one row
					require.NoError(t, err)
					require.Equal(t, "damaged", visible(e)["key00000"])
					return
				}
				require.ErrorAs(t, err, new(*engine.Corrupt))
				require.ErrorAs(t, verify(e, "", ""), new(*engine.Corrupt))
			})
		}
	}
}

// That is how a damaged replica is replaced.
func TestDamageOfRowsThatWereDeletedAsARangeIsHarmless(t *testing.T) {
	dir := t.TempDir()
	e := open(t, dir, lazy)
	defer e.(*badgerdb.Engine).Release()
	rows := fill(t, e, "key", 40, shortValue)
	change(t, dir, e.(*badgerdb.Engine).Tables()[0].ID, "key00020", len("key0002"), 1)
	_, err := e.DeleteRange(engine.Raw, []byte("key00010"), []byte("key00022"))
	require.NoError(t, err)
	require.ErrorAs(t, verify(e, "", ""), new(*engine.Corrupt), "a part of the block is still needed")
	_, err = e.DeleteRange(engine.Raw, []byte("key00010"), []byte("key00030"))
	require.NoError(t, err)
	fill(t, e, "key", 40, shortValue)
	require.NoError(t, verify(e, "", ""))
	require.NoError(t, e.Flush(t.Context()))
	require.Equal(t, rows, visible(e))
}

// DropPrefix rewrites tables below level 0 without logging the end of those compactions.
func TestTableLostAtTheEdgeOfAPrefixIsNoticed(t *testing.T) {
	dir := t.TempDir()
	e := open(t, dir, lazy)
	defer e.(*badgerdb.Engine).Release()
	rows := fill(t, e, "a", 10, shortValue)
	maps.Copy(rows, fill(t, e, "m", filledRows/4, shortValue))
	settle(t, e)
	deletePrefix(t, e, "m", rows)
	require.NoError(t, e.(*badgerdb.Engine).WriteMemtables(t.Context()))
	// DropPrefix writes the memtable as the next table, and the rows of a as the one after it.
	blocker := filepath.Join(dir, fmt.Sprintf("%06d.sst", nextTable(t, dir)+1))
	require.NoError(t, os.WriteFile(blocker, nil, 0o600))
	require.ErrorContains(t, e.(*badgerdb.Engine).DropDeadTables(t.Context()), "compaction lost a table with 11 keys") // and the anchor
}

// A range deletion misses a row whose version is too high, and its tombstones miss the rows that
// follow a key that is out of order. A compaction would give both a correct checksum.
func TestDamageThatOutlivesARangeDeletionIsNoticed(t *testing.T) {
	for name, damage := range map[string]struct {
		near   string
		offset int
		bits   byte
	}{
		"higher version": {"key00020", len("key00020") + 3, 1},
		"higher key":     {"key00020", len("key0002"), 8},
		"lower keys":     {"key00020", len("key000"), 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			e := open(t, dir, lazy)
			defer e.(*badgerdb.Engine).Release()
			fill(t, e, "key", 40, shortValue)
			change(t, dir, e.(*badgerdb.Engine).Tables()[0].ID, damage.near, damage.offset, damage.bits)
			_, err := e.DeleteRange(engine.Raw, nil, nil)
			require.NoError(t, err)
			put(t, e, "a", "the tombstones may be dropped from now on")
			err = e.Flush(t.Context())
			require.ErrorAs(t, err, new(*engine.Corrupt), "%d rows are there; batch %d of %d is durable",
				len(visible(e)), e.DurableSeq(), e.LastSeq())
		})
	}
}
