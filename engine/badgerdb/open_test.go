package badgerdb_test

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

func write(t testing.TB, e engine.Engine, b *engine.Batch) uint64 {
	t.Helper()
	seq, err := e.Write(b)
	require.NoError(t, err)
	return seq
}

func put(t testing.TB, e engine.Engine, key, value string) uint64 {
	t.Helper()
	var b engine.Batch
	b.Put(engine.Raw, []byte(key), []byte(value))
	return write(t, e, &b)
}

func get(t testing.TB, e engine.Engine, key string) string {
	t.Helper()
	s := e.Snapshot()
	defer s.Close()
	value, _, err := s.Get(engine.Raw, []byte(key))
	require.NoError(t, err)
	return string(value)
}

func TestSecondOpenIsRefusedAndHarmless(t *testing.T) {
	dir := t.TempDir()
	e := open(t, dir, small)
	put(t, e, "k", "v")
	_, err := badgerdb.Open(dir, small)
	var locked *engine.Locked
	require.ErrorAs(t, err, &locked)
	require.Equal(t, dir, locked.Dir)
	_, err = badgerdb.Open(dir, badgerdb.Options{ReadOnly: true})
	require.ErrorAs(t, err, &locked)

	put(t, e, "k", "first undisturbed")
	require.NoError(t, e.Close())
	e = open(t, dir, small)
	require.Equal(t, "first undisturbed", get(t, e, "k"))
	require.NoError(t, e.Close())
}

func TestFilesOfPebbleAreLeftAlone(t *testing.T) {
	for _, file := range []string{"OPTIONS-000003", "MANIFEST-000001", "marker.format-version.000001.013"} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte("pebble"), 0o644))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "000007.mem"), nil, 0o644))
		_, err := badgerdb.Open(dir, badgerdb.Options{})
		var foreign *engine.Foreign
		require.ErrorAs(t, err, &foreign)
		require.Equal(t, file, foreign.File)
		entries, err := os.ReadDir(dir)
		require.NoError(t, err)
		require.Len(t, entries, 2, "something was made or removed")
	}
}

func TestMemtableLogsAreNotReplayed(t *testing.T) {
	dir := t.TempDir()
	e := open(t, dir, small)
	put(t, e, "k", "v")
	require.NoError(t, e.Close())
	for name, content := range map[string][]byte{
		"00001.mem": nil, // cut off between its creation and its first byte
		"00002.mem": []byte("not a log at all"),
		"00009.mem": make([]byte, 2<<20),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), content, 0o644))
	}
	e = open(t, dir, small)
	require.Equal(t, "v", get(t, e, "k"))
	require.NoError(t, e.Close())
}

func TestReadOnly(t *testing.T) {
	dir := t.TempDir()
	_, err := badgerdb.Open(filepath.Join(dir, "missing"), badgerdb.Options{ReadOnly: true})
	require.Error(t, err)
	_, err = os.Stat(filepath.Join(dir, "missing"))
	require.True(t, os.IsNotExist(err), "reading made a directory")

	e := open(t, dir, small)
	last := put(t, e, "k", "v")
	require.NoError(t, e.Close())
	e = open(t, dir, badgerdb.Options{ReadOnly: true, MemtableBytes: 1 << 20})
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
	_, err := badgerdb.Open(file, badgerdb.Options{})
	require.Error(t, err)
	_, err = badgerdb.Open(filepath.Join(file, "below"), badgerdb.Options{})
	require.Error(t, err)
}

// TestDurableSeqMovesByItself: without Flush, a memtable that is full is enough.
func TestDurableSeqMovesByItself(t *testing.T) {
	e := open(t, t.TempDir(), small)
	defer e.Close()
	value := strings.Repeat("v", 9000)
	deadline := time.Now().Add(20 * time.Second)
	for e.DurableSeq() <= 1 { // the first batch is flushed at once
		require.True(t, time.Now().Before(deadline), "nothing became durable")
		put(t, e, "k", value)
		runtime.Gosched()
	}
	require.LessOrEqual(t, e.DurableSeq(), e.LastSeq())
	require.Greater(t, e.Stats().Flushes, uint64(1))
	put(t, e, "k", value)
	require.NotZero(t, e.Stats().MemtableBytes)
	require.NotZero(t, e.Stats().DiskBytes)
}

// TestOldVersionsAreDropped overwrites a row until many times its size has been
// written, and expects the disk not to keep it.
func TestOldVersionsAreDropped(t *testing.T) {
	e := open(t, t.TempDir(), small)
	defer e.Close()
	value := strings.Repeat("v", 8<<10)
	for i := range 3000 {
		put(t, e, string(rune('a'+i%8)), value)
	}
	require.NoError(t, e.Flush(t.Context()))
	wait.Until(t, "most of the 24 MB written are collected", func() bool { return e.Stats().DiskBytes < 12<<20 })
}

func TestReplacedPiecesAreDeleted(t *testing.T) {
	e := openOlder(t, badgerdb.Options{})
	defer e.Close()
	long := strings.Repeat("p", 2<<20)
	put(t, e, "shortened", long)
	put(t, e, "deleted", long)
	put(t, e, "shortened", long[:600<<10])
	var b engine.Batch
	b.Delete(engine.Raw, []byte("deleted"))
	write(t, e, &b)
	var live []string
	seen := map[string]bool{}
	for line := range strings.Lines(e.(*badgerdb.Engine).Dump()) {
		key := strings.Fields(line)[1] // its newest version comes first
		if !seen[key] && strings.HasPrefix(key, `"\x84`) && !strings.Contains(line, " deleted") {
			live = append(live, key)
		}
		seen[key] = true
	}
	require.Equal(t, []string{`"\x84shortened\x00\x00\x00\x00"`, `"\x84shortened\x00\x00\x00\x01"`}, live)
}

func TestLoggerBlotsOutKeys(t *testing.T) {
	got := badgerdb.RenderLog("at %d %s: key %x %v in %+v: %v", 7, "L0", []byte("secret"), []byte("secret"),
		struct{ key string }{"secret"}, errors.New("boom"))
	require.NotContains(t, got, "secret")
	require.Contains(t, got, "at 7 L0")
	require.Contains(t, got, "boom")
	require.True(t, badgerdb.IsFailedCompaction("[Compactor: 1] LOG Compact FAILED with error: EIO"))
	require.False(t, badgerdb.IsFailedCompaction("While compacting level 0: Unable to fill tables for compaction. Error"))
	require.False(t, badgerdb.IsFailedCompaction("MANIFEST delete: table 3 has already been removed"))
}

func TestLogHoldsNoKeys(t *testing.T) {
	var out bytes.Buffer
	o := small
	o.Logger = slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug}))
	e := open(t, t.TempDir(), o)
	for range 400 {
		put(t, e, "very secret key", strings.Repeat("very secret value", 500))
	}
	require.NoError(t, e.Flush(t.Context()))
	require.NoError(t, e.Close())
	require.NotEmpty(t, out.String())
	require.NotContains(t, out.String(), "secret")
	require.NotContains(t, out.String(), "7365637265") // in hex
}
