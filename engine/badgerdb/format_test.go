package badgerdb_test

import (
	"bytes"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
)

var rewrite = flag.Bool("rewrite", false, "write golden files anew")

func TestFormatIsTheGoldenOne(t *testing.T) {
	requireGolden(t, open(t, t.TempDir(), badgerdb.Options{}), "format.golden")
}

func TestFormatOfTheFirstReleaseIsKept(t *testing.T) {
	requireGolden(t, openOlder(t, badgerdb.Options{}), "first-release.golden")
}

func requireGolden(t *testing.T, e engine.Engine, name string) {
	t.Helper()
	defer e.Close()
	var b engine.Batch
	for _, cf := range engine.CFs {
		b.Put(cf, []byte("key"), []byte(cf.String()))
	}
	b.Put(engine.Raw, []byte("empty"), nil)
	b.Put(engine.Raw, []byte("whole"), bytes.Repeat([]byte("w"), 512<<10))
	b.Put(engine.Raw, []byte("pieces"), bytes.Repeat([]byte("p"), 1<<20))
	write(t, e, &b)
	b.Reset()
	b.Delete(engine.Lock, []byte("key"))
	write(t, e, &b)

	golden := filepath.Join("testdata", name)
	got := e.(*badgerdb.Engine).Dump()
	if *rewrite {
		require.NoError(t, os.MkdirAll("testdata", 0o755))
		require.NoError(t, os.WriteFile(golden, []byte(got), 0o644))
	}
	want, err := os.ReadFile(golden)
	require.NoError(t, err)
	require.Equal(t, string(want), got)
}

// TestDamageIsNeverAValue flips one bit after the other in a table, and opens and
// reads. Every row must be right, or missing, or an error; never another value.
func TestDamageIsNeverAValue(t *testing.T) {
	testlength.SkipIfShort(t)
	dir := t.TempDir()
	e := open(t, dir, small)
	value := bytes.Repeat([]byte("0123456789"), 40)
	var b engine.Batch
	for _, key := range "abcdefghij" {
		b.Put(engine.Raw, []byte(string(key)), append([]byte(string(key)), value...))
	}
	write(t, e, &b)
	require.NoError(t, e.Close())

	tables, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	require.NoError(t, err)
	require.Len(t, tables, 1)
	table := tables[0]
	sound, err := os.ReadFile(table)
	require.NoError(t, err)
	noticed := 0
	// The data block is where values are; index and footer, behind it, make Badger
	// refuse to open, sometimes by a panic in a goroutine of its own.
	for at := 0; at < 4000; at += 71 {
		damaged := bytes.Clone(sound)
		damaged[at] ^= 1 << (at % 8)
		spoiled := filepath.Join(t.TempDir(), "spoiled")
		require.NoError(t, os.CopyFS(spoiled, os.DirFS(dir)))
		require.NoError(t, os.WriteFile(filepath.Join(spoiled, filepath.Base(table)), damaged, 0o644))
		if readDamaged(t, spoiled, value) {
			noticed++
		}
	}
	require.Greater(t, noticed, 40)
}

// readDamaged says whether the damage was noticed. It concerns those rows, and nothing
// else: the engine goes on.
func readDamaged(t *testing.T, dir string, value []byte) (noticed bool) {
	e, err := badgerdb.Open(dir, badgerdb.Options{MemtableBytes: 1 << 20, OnFatal: func(err error) { t.Errorf("the engine has failed: %v", err) }})
	if err != nil {
		return true
	}
	defer e.(*badgerdb.Engine).Release()
	s := e.Snapshot()
	defer s.Close()
	judge := func(key string, got []byte, err error) {
		if err != nil {
			noticed = true
			require.True(t, errors.As(err, new(*engine.Corrupt)), "%v", err)
			return
		}
		require.Equal(t, key+string(value), string(got))
	}
	for _, key := range "abcdefghij" {
		if got, found, err := s.Get(engine.Raw, []byte(string(key))); found || err != nil {
			judge(string(key), got, err)
		}
	}
	for _, reverse := range []bool{false, true} {
		it := s.Iterator(engine.Raw, engine.IterOptions{Reverse: reverse})
		for ok := it.First(); ok; ok = it.Next() {
			got, err := it.Value()
			if key := string(it.Key()); len(key) == 1 {
				judge(key, got, err)
			}
		}
		if err := it.Err(); err != nil {
			judge("", nil, err)
		}
		require.NoError(t, it.Close())
	}
	var b engine.Batch
	b.Put(engine.Raw, []byte("a"), nil)
	write(t, e, &b)
	return noticed
}
