package badgerdb_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// Whoever reads keeps the old values, however many new ones are written, and no longer.
func TestOldValuesStayForWhoReadsThem(t *testing.T) {
	e := open(t, t.TempDir(), small)
	defer func() { require.NoError(t, e.Close()) }()
	fill := func(life string) {
		for row := range 300 {
			put(t, e, fmt.Sprintf("%03d", row), strings.Repeat(life, 20_000))
		}
	}
	removed := e.(*badgerdb.Engine).ValueFilesRemoved
	fill("a")
	view := e.Snapshot()
	it := view.Iterator(engine.Raw, engine.IterOptions{})
	require.True(t, it.First())
	for range 3 {
		fill("b")
	}
	require.NoError(t, e.Flush(t.Context()))
	for row := range 300 {
		value, found, err := view.Get(engine.Raw, fmt.Appendf(nil, "%03d", row))
		require.NoError(t, err)
		require.True(t, found && strings.Trim(string(value), "a") == "")
		value, err = it.Value()
		require.NoError(t, err)
		require.Equal(t, byte('a'), value[0])
		require.Equal(t, row < 299, it.Next())
	}
	require.NoError(t, it.Close())
	require.Zero(t, removed())
	view.Close()
	put(t, e, "another", "view") // the last one is kept until then
	wait.Until(t, "a value file is removed", func() bool { return removed() > 0 })
}

func TestDamagedValueFilesAreNoticed(t *testing.T) {
	dir := t.TempDir()
	e := open(t, dir, small)
	value := strings.Repeat("0123456789", 200)
	put(t, e, "k", value)
	put(t, e, "short", "v")
	require.NoError(t, e.Close())
	files, err := filepath.Glob(filepath.Join(dir, "*.blob"))
	require.NoError(t, err)
	require.Len(t, files, 1)
	sound, err := os.ReadFile(files[0])
	require.NoError(t, err)
	for name, damage := range map[string]func() error{
		"a bit": func() error {
			spoiled := bytes.Clone(sound)
			spoiled[999] ^= 4
			return os.WriteFile(files[0], spoiled, 0o600)
		},
		"cut off":    func() error { return os.WriteFile(files[0], sound[:999], 0o600) },
		"of nothing": func() error { return os.Remove(files[0]) },
	} {
		t.Run(name, func(t *testing.T) {
			require.NoError(t, damage())
			for _, o := range []badgerdb.Options{{ReadOnly: true}, small} {
				e := open(t, dir, o)
				view := e.Snapshot()
				_, _, err := view.Get(engine.Raw, []byte("k"))
				require.ErrorAs(t, err, new(*engine.Corrupt))
				view.Close()
				require.Equal(t, "v", get(t, e, "short"), "it concerns nobody else")
				require.NoError(t, e.Close())
			}
		})
	}
}

// Batches that take several transactions of Badger's are in one memtable, so that no power cut
// parts them; the engine would fail if they were not.
func TestLargeBatchesStayTogether(t *testing.T) {
	testlength.SkipIfShort(t)
	e := open(t, t.TempDir(), small)
	defer func() { require.NoError(t, e.Close()) }()
	limits, value := e.Limits(), make([]byte, 900)
	for i := range 100 {
		var b engine.Batch
		for row := 0; b.Bytes() < limits.BatchBytes-1000 && b.Bytes() < (i%10+1)*limits.BatchBytes/10; row++ {
			b.Put(engine.Raw, fmt.Appendf(nil, "%d/%d", i, row), value)
		}
		write(t, e, &b)
	}
	for missing := range 4 { // of as many as one transaction takes
		for i := range 50 {
			var b engine.Batch
			for row := range e.(*badgerdb.Engine).MaxBatchCount() - missing {
				b.Put(engine.Raw, fmt.Appendf(nil, "%d/%d", i, row), nil)
			}
			write(t, e, &b)
		}
	}
}

func TestDirectoriesOfTheFirstReleaseGetNoValueFiles(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, open(t, dir, small).Close())
	require.NoError(t, badgerdb.MakeOlder(dir))
	for range 2 {
		e := open(t, dir, small)
		put(t, e, "k", strings.Repeat("v", 100_000))
		require.NoError(t, e.Close())
	}
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, entry := range entries {
		require.NotContains(t, entry.Name(), ".blob")
		require.NotContains(t, entry.Name(), "marker")
	}
}

// What fills memtables up takes next to nothing in the tables that they become.
func TestTablesAreNotFilledUp(t *testing.T) {
	dir := t.TempDir()
	e := open(t, dir, small)
	for row := range 200 {
		put(t, e, fmt.Sprint(row), strings.Repeat("v", 100_000))
	}
	require.NoError(t, e.Close())
	tables, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	require.NoError(t, err)
	require.Greater(t, len(tables), 3)
	size := 0
	for _, table := range tables {
		info, err := os.Stat(table)
		require.NoError(t, err)
		size += int(info.Size())
	}
	require.Less(t, size, 200_000)
}
