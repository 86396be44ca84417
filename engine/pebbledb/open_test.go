package pebbledb_test

import (
	"bytes"
	"errors"
	"flag"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/pebbledb"
)

var rewrite = flag.Bool("rewrite", false, "write golden files anew")

func open(t testing.TB, dir string, o pebbledb.Options) engine.Engine {
	t.Helper()
	e, err := pebbledb.Open(dir, o)
	require.NoError(t, err)
	return e
}

func put(t testing.TB, e engine.Engine, key, value string) uint64 {
	t.Helper()
	var b engine.Batch
	b.Put(engine.Raw, []byte(key), []byte(value))
	seq, err := e.Write(&b)
	require.NoError(t, err)
	return seq
}

func get(t testing.TB, e engine.Engine, key string) string {
	t.Helper()
	s := e.Snapshot()
	defer s.Close()
	value, _, err := s.Get(engine.Raw, []byte(key))
	require.NoError(t, err)
	return string(value)
}

func TestFormatIsTheGoldenOne(t *testing.T) {
	e := open(t, "d", pebbledb.Options{FS: vfs.NewMem()})
	var b engine.Batch
	for _, cf := range engine.CFs {
		b.Put(cf, []byte("key"), []byte(cf.String()))
	}
	b.Put(engine.Raw, nil, nil)
	b.Delete(engine.Lock, []byte("key"))
	_, err := e.Write(&b)
	require.NoError(t, err)
	got, err := e.(*pebbledb.Engine).Dump()
	require.NoError(t, err)
	require.NoError(t, e.Close())

	golden := filepath.Join("testdata", "format.golden")
	if *rewrite {
		require.NoError(t, os.MkdirAll("testdata", 0o755))
		require.NoError(t, os.WriteFile(golden, []byte(got), 0o644))
	}
	want, err := os.ReadFile(golden)
	require.NoError(t, err)
	require.Equal(t, string(want), got)
}

func TestSecondOpenIsRefusedAndHarmless(t *testing.T) {
	dir := t.TempDir()
	e := open(t, dir, pebbledb.Options{})
	put(t, e, "k", "v")
	for _, o := range []pebbledb.Options{{}, {ReadOnly: true}} {
		_, err := pebbledb.Open(dir, o)
		var locked *engine.Locked
		require.ErrorAs(t, err, &locked)
		require.Equal(t, dir, locked.Dir)
	}
	put(t, e, "k", "first undisturbed")
	require.NoError(t, e.Close())
	e = open(t, dir, pebbledb.Options{})
	require.Equal(t, "first undisturbed", get(t, e, "k"))
	require.NoError(t, e.Close())
}

func TestFilesOfBadgerAreLeftAlone(t *testing.T) {
	for _, file := range []string{"MANIFEST", "KEYREGISTRY", "000001.vlog", "00001.mem"} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte("badger"), 0o644))
		_, err := pebbledb.Open(dir, pebbledb.Options{})
		var foreign *engine.Foreign
		require.ErrorAs(t, err, &foreign)
		require.Equal(t, file, foreign.File)
		entries, err := os.ReadDir(dir)
		require.NoError(t, err)
		require.Len(t, entries, 1, "something was made")
	}
}

func TestReadOnly(t *testing.T) {
	dir := t.TempDir()
	_, err := pebbledb.Open(filepath.Join(dir, "missing"), pebbledb.Options{ReadOnly: true})
	require.Error(t, err)
	_, err = os.Stat(filepath.Join(dir, "missing"))
	require.True(t, os.IsNotExist(err), "reading made a directory")

	e := open(t, dir, pebbledb.Options{})
	last := put(t, e, "k", "v")
	require.NoError(t, e.Close())
	e = open(t, dir, pebbledb.Options{ReadOnly: true})
	require.Equal(t, "v", get(t, e, "k"))
	require.Equal(t, last, e.LastSeq())
	_, err = e.Write(&engine.Batch{})
	require.ErrorIs(t, err, engine.ErrReadOnly)
	_, err = e.DeleteRange(engine.Raw, nil, nil)
	require.ErrorIs(t, err, engine.ErrReadOnly)
	require.NoError(t, e.Flush(t.Context()))
	require.NoError(t, e.Close())
}

func TestUnusableDirectoryIsAnError(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, nil, 0o644))
	_, err := pebbledb.Open(file, pebbledb.Options{})
	require.Error(t, err)
	_, err = pebbledb.Open(filepath.Join(file, "below"), pebbledb.Options{})
	require.Error(t, err)
}

func TestDurableSeqMovesByItself(t *testing.T) {
	e := open(t, "d", pebbledb.Options{FS: vfs.NewMem(), MemtableBytes: 256 << 10})
	value := strings.Repeat("v", 9000)
	deadline := time.Now().Add(20 * time.Second)
	for e.DurableSeq() == 0 {
		require.True(t, time.Now().Before(deadline), "nothing became durable")
		put(t, e, "k", value)
	}
	require.LessOrEqual(t, e.DurableSeq(), e.LastSeq())
	require.NotZero(t, e.Stats().Flushes)
	put(t, e, "k", value)
	require.GreaterOrEqual(t, e.Stats().MemtableBytes, uint64(len(value)))
	require.NotZero(t, e.Stats().CacheBytes)
	require.NoError(t, e.Close())
}

// TestFailedFlushIsFatal: pebble tries a failed flush again for ever; the engine
// must not.
func TestFailedFlushIsFatal(t *testing.T) {
	var broken atomic.Bool
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if broken.Load() && op.Kind == errorfs.OpFileSync {
			return syscall.EIO
		}
		return nil
	}))
	fatal := make(chan error, 2)
	e := open(t, "d", pebbledb.Options{FS: fs, OnFatal: func(err error) { fatal <- err }})
	put(t, e, "k", "v")
	broken.Store(true)
	err := e.Flush(t.Context())
	require.ErrorIs(t, err, syscall.EIO)
	require.ErrorIs(t, <-fatal, syscall.EIO)

	require.Zero(t, e.DurableSeq())
	_, err = e.Write(&engine.Batch{})
	require.ErrorIs(t, err, syscall.EIO)
	broken.Store(false)
	require.ErrorIs(t, e.Flush(t.Context()), syscall.EIO, "the disk is well again, the engine is not")
	require.ErrorIs(t, e.Close(), syscall.EIO)
	require.Empty(t, fatal, "OnFatal was called twice")
}

func TestFailedReadIsFatal(t *testing.T) {
	var broken atomic.Bool
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if broken.Load() && op.Kind == errorfs.OpFileReadAt {
			return syscall.EIO
		}
		return nil
	}))
	e := open(t, "d", pebbledb.Options{FS: fs})
	put(t, e, "k", strings.Repeat("v", 1<<10)) // in a value file, which Open does not read
	require.NoError(t, e.Close())

	fatal := make(chan error, 2)
	e = open(t, "d", pebbledb.Options{FS: fs, OnFatal: func(err error) { fatal <- err }})
	s := e.Snapshot()
	broken.Store(true)
	_, found, err := s.Get(engine.Raw, []byte("k"))
	require.False(t, found)
	require.ErrorIs(t, err, syscall.EIO)
	require.ErrorIs(t, <-fatal, syscall.EIO)
	s.Close()
	_, err = e.Write(&engine.Batch{})
	require.ErrorIs(t, err, syscall.EIO)
}

// TestDamageIsNeverAValue flips bits all over a table.
func TestDamageIsNeverAValue(t *testing.T) {
	dir := t.TempDir()
	e := open(t, dir, pebbledb.Options{})
	value := strings.Repeat("0123456789", 40)
	for _, key := range "abcdefghij" {
		put(t, e, string(key), string(key)+value)
	}
	require.NoError(t, e.Close())
	tables, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	require.NoError(t, err)
	require.Len(t, tables, 1)
	sound, err := os.ReadFile(tables[0])
	require.NoError(t, err)
	for at := 0; at < len(sound); at += 131 {
		damaged := bytes.Clone(sound)
		damaged[at] ^= 1 << (at % 8)
		require.NoError(t, os.WriteFile(tables[0], damaged, 0o644))
		e, err := pebbledb.Open(dir, pebbledb.Options{ReadOnly: true})
		if err != nil {
			continue
		}
		s := e.Snapshot()
		for _, key := range "abcdefghij" {
			got, found, err := s.Get(engine.Raw, []byte(string(key)))
			if err != nil {
				var corrupt *engine.Corrupt
				require.True(t, errors.As(err, &corrupt), "%v", err)
				break
			}
			require.True(t, found)
			require.Equal(t, string(key)+value, string(got))
		}
		s.Close()
		e.(*pebbledb.Engine).Release()
	}
}

// TestDamagedManifestCostsNoTables flips bits all over the list of tables, but for its
// last record: pebble would go back to an older list and delete what is not in it.
func TestDamagedManifestCostsNoTables(t *testing.T) {
	dir := t.TempDir()
	e := open(t, dir, pebbledb.Options{})
	manifest, size := "", int64(0) // before the last record
	for _, key := range []string{"a", "b", "c", "d"} {
		found, err := filepath.Glob(filepath.Join(dir, "MANIFEST-*"))
		require.NoError(t, err)
		require.Len(t, found, 1)
		info, err := os.Stat(found[0])
		require.NoError(t, err)
		manifest, size = found[0], info.Size()
		put(t, e, key, "v")
		require.NoError(t, e.Flush(t.Context()))
	}
	require.NoError(t, e.Close())
	whole, err := os.ReadFile(manifest)
	require.NoError(t, err)
	require.Less(t, size, int64(len(whole)))
	tables := func() []string {
		names, err := filepath.Glob(filepath.Join(dir, "*.sst"))
		require.NoError(t, err)
		return names
	}
	before := tables()
	for at := range size {
		damaged := bytes.Clone(whole)
		damaged[at] ^= 1 << (at % 8)
		require.NoError(t, os.WriteFile(manifest, damaged, 0o644))
		_, err := pebbledb.Open(dir, pebbledb.Options{})
		require.ErrorAs(t, err, new(*engine.Corrupt), "byte %d", at)
		require.Equal(t, before, tables(), "byte %d", at)
	}

	// A torn end is what a crash leaves.
	require.NoError(t, os.WriteFile(manifest, append(whole, whole[:10]...), 0o644))
	e = open(t, dir, pebbledb.Options{})
	require.Equal(t, "v", get(t, e, "d"))
	require.NoError(t, e.Close())
}

// TestDamageConcernsWhoeverReadsIt: the other rows of the engine are as they were, and
// it takes writes.
func TestDamageConcernsWhoeverReadsIt(t *testing.T) {
	t.Run("in a table", func(t *testing.T) { testDamage(t, 1<<20, "*.sst") })
	t.Run("in values kept apart", func(t *testing.T) { testDamage(t, 0, "*.blob") })
}

func testDamage(t *testing.T, apart int, files string) {
	dir := t.TempDir()
	e := open(t, dir, pebbledb.Options{ApartBytes: apart})
	value := "0123" + string(noise(1, 5000)) + strings.Repeat("compresses", 500)
	for _, key := range "abcdefghij" {
		put(t, e, string(key), string(key)+value)
	}
	require.NoError(t, e.Close())
	tables, err := filepath.Glob(filepath.Join(dir, files))
	require.NoError(t, err)
	require.Len(t, tables, 1)
	damaged, err := os.ReadFile(tables[0])
	require.NoError(t, err)
	damaged[bytes.Index(damaged, []byte("e0123"))+2500] ^= 4
	require.NoError(t, os.WriteFile(tables[0], damaged, 0o644))

	e = open(t, dir, pebbledb.Options{ApartBytes: apart})
	defer e.(*pebbledb.Engine).Release() // a compaction may have met the damage by then
	s := e.Snapshot()
	defer s.Close()
	unreadable := 0
	for _, key := range "abcdefghij" {
		got, found, err := s.Get(engine.Raw, []byte(string(key)))
		if err != nil {
			require.True(t, errors.As(err, new(*engine.Corrupt)), "%v", err)
			unreadable++
			continue
		}
		require.True(t, found)
		require.Equal(t, string(key)+value, string(got))
	}
	require.Equal(t, 1, unreadable, "a block holds one of these rows")
	it := s.Iterator(engine.Raw, engine.IterOptions{})
	rows := 0
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		_, err = it.Value()
		rows++
	}
	require.Less(t, rows, 10)
	err = errors.Join(err, it.Err())
	require.True(t, errors.As(err, new(*engine.Corrupt)), "%v", err)
	require.NoError(t, it.Close())

	// Once the range is discarded compactions do not meet the damage.
	require.NoError(t, e.DiscardRange(engine.Raw, []byte("e"), []byte("f")))
	for range 20 {
		for _, key := range "abcdefghij" {
			put(t, e, string(key), value)
		}
		require.NoError(t, e.Flush(t.Context()))
	}
	require.Equal(t, 10, countRows(t, e))
}

func countRows(t *testing.T, e engine.Engine) (rows int) {
	s := e.Snapshot()
	defer s.Close()
	it := s.Iterator(engine.Raw, engine.IterOptions{})
	for ok := it.First(); ok; ok = it.Next() {
		rows++
	}
	require.NoError(t, it.Err())
	require.NoError(t, it.Close())
	return rows
}

func TestLogHoldsNoKeys(t *testing.T) {
	require.NotContains(t, pebbledb.RenderLog("%x %s %v", []byte("secret"), []byte("secret"),
		struct{ key string }{"secret"}), "secret")

	var out bytes.Buffer
	e := open(t, "d", pebbledb.Options{
		FS:            vfs.NewMem(),
		MemtableBytes: 256 << 10,
		Logger:        slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug})),
	})
	for range 200 {
		put(t, e, "very secret key", strings.Repeat("very secret value", 500))
	}
	require.NoError(t, e.Close())
	require.NotEmpty(t, out.String())
	require.NotContains(t, out.String(), "secret")
	require.NotContains(t, out.String(), "7365637265") // in hex
}
