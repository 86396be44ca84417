package badgerdb_test

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// The reclaimer of an eager engine looks often, and that of a lazy one never.
var (
	eager = small.WithInterval(5 * time.Millisecond)
	lazy  = small.WithInterval(time.Hour)
)

const (
	filledRows = 8000
	shortValue = 800

	// fixedBytes is what a small engine may keep without any live row.
	fixedBytes = 1 << 20
)

// fill puts numbered rows with a prefix, and returns them.
func fill(t *testing.T, e engine.Engine, prefix string, rows, valueBytes int) map[string]string {
	want, value := map[string]string{}, strings.Repeat("v", valueBytes)
	var b engine.Batch
	for row := range rows {
		key := fmt.Sprintf("%s%05d", prefix, row)
		want[key] = value
		b.Put(engine.Raw, []byte(key), []byte(value))
		if b.Bytes() > 32<<10 || row == rows-1 {
			write(t, e, &b)
			b.Reset()
		}
	}
	return want
}

// thin deletes nine rows in ten.
func thin(t *testing.T, e engine.Engine, rows map[string]string) {
	for key := range rows {
		if !strings.HasSuffix(key, "0") {
			var b engine.Batch
			b.Delete(engine.Raw, []byte(key))
			write(t, e, &b)
			delete(rows, key)
		}
	}
}

func deletePrefix(t *testing.T, e engine.Engine, prefix string, rows map[string]string) {
	_, err := e.DeleteRange(engine.Raw, []byte(prefix), []byte(prefix+"\xff"))
	require.NoError(t, err)
	maps.DeleteFunc(rows, func(key, _ string) bool { return key >= prefix && key < prefix+"\xff" })
}

// settle moves all rows into the last level.
func settle(t *testing.T, e engine.Engine) {
	t.Helper()
	require.NoError(t, e.(*badgerdb.Engine).FlattenAll(t.Context()))
}

// mostBytes is the goal for the disk: twice the live data, and a fixed amount.
func mostBytes(live map[string]string) (bytes uint64) {
	for key, value := range live {
		bytes += 2 * uint64(len(key)+len(value))
	}
	return bytes + fixedBytes
}

func requireShrinks(t *testing.T, e engine.Engine, live map[string]string) {
	t.Helper()
	wait.Until(t, "the space is reclaimed", func() bool { return e.Stats().DiskBytes < mostBytes(live) })
	require.Equal(t, live, contents(t, e))
}

func TestDeletedRowsGiveTheirSpaceBackWithoutFurtherWrites(t *testing.T) {
	for _, size := range []int{shortValue, 4 * shortValue} {
		for name, remove := range map[string]func(*testing.T, engine.Engine, map[string]string){
			"range":     func(t *testing.T, e engine.Engine, rows map[string]string) { deletePrefix(t, e, "k", rows) },
			"scattered": thin,
		} {
			t.Run(fmt.Sprint(name, size), func(t *testing.T) {
				t.Parallel()
				e := open(t, t.TempDir(), eager)
				defer func() { require.NoError(t, e.Close()) }()
				rows := fill(t, e, "k", filledRows*shortValue/size, size)
				remove(t, e, rows)
				requireShrinks(t, e, rows)
			})
		}
	}
}

func TestDeletionsAreRememberedOverARestart(t *testing.T) {
	testlength.SkipIfShort(t)
	dir := t.TempDir()
	e := open(t, dir, lazy)
	rows := fill(t, e, "k", filledRows, shortValue)
	settle(t, e)
	thin(t, e, rows)
	require.InEpsilon(t, filledRows*0.9*shortValue, e.(*badgerdb.Engine).DeletedBytes(), 0.1)
	require.NoError(t, e.Close())
	e = open(t, dir, eager)
	defer func() { require.NoError(t, e.Close()) }()
	requireShrinks(t, e, rows)
}

// The range is too small a part of the tables to rewrite them all.
func TestASmallDeletedRangeIsDropped(t *testing.T) {
	testlength.SkipIfShort(t)
	e := open(t, t.TempDir(), eager)
	defer func() { require.NoError(t, e.Close()) }()
	rows := fill(t, e, "a", filledRows, shortValue)
	maps.Copy(rows, fill(t, e, "m", filledRows/4, shortValue))
	maps.Copy(rows, fill(t, e, "z", filledRows/4, shortValue))
	settle(t, e)
	before := e.Stats().DiskBytes
	deletePrefix(t, e, "m", rows)
	wait.Until(t, "the space is reclaimed", func() bool { return e.Stats().DiskBytes < before-filledRows/5*shortValue })
	require.Equal(t, rows, contents(t, e))
}

// With an earlier sequence number, the reclaimer would not wait for the view of a range deletion. It
// would drop the part that is deleted so far, and the rest may be too small for another drop.
func TestTheEstimateHasTheSequenceNumberOfTheLastBatchThatItCounts(t *testing.T) {
	e := open(t, t.TempDir(), lazy)
	defer func() { require.NoError(t, e.Close()) }()
	put(t, e, "k", "v")
	var b engine.Batch
	b.Delete(engine.Raw, []byte("k"))
	seq, bytes := e.(*badgerdb.Engine).CountDeletions(&b)
	require.Positive(t, bytes)
	require.Equal(t, e.LastSeq()+1, seq)
}

func TestAnOpenViewKeepsItsRowsUntilItIsClosed(t *testing.T) {
	testlength.SkipIfShort(t)
	e := open(t, t.TempDir(), lazy)
	defer func() { require.NoError(t, e.Close()) }()
	rows := fill(t, e, "k", filledRows, shortValue)
	maps.Copy(rows, fill(t, e, "m", filledRows/4, shortValue))
	settle(t, e)
	view, before := e.Snapshot(), maps.Clone(rows)
	deletePrefix(t, e, "m", rows)
	thin(t, e, rows)
	require.NoError(t, e.Compact(t.Context()))
	for key, want := range before {
		value, _, err := view.Get(engine.Raw, []byte(key))
		require.NoError(t, err)
		require.Equal(t, want, string(value), key)
	}
	view.Close()
	// The tombstones are in the last level now, where no ordinary compaction meets them.
	require.NoError(t, e.Compact(t.Context()))
	require.Less(t, e.Stats().DiskBytes, mostBytes(rows))
	require.Equal(t, rows, contents(t, e))
}

// Badger compares a dropped prefix with keys that end in their versions, which begin with 0xff.
func TestDroppingAPrefixSparesTheRowsThatItExtends(t *testing.T) {
	for _, prefix := range []string{"a\xff", "ab"} {
		e := open(t, t.TempDir(), lazy)
		put(t, e, "a", "stays")
		put(t, e, "c", "stays")
		rows := fill(t, e, prefix, filledRows/4, shortValue)
		settle(t, e)
		deletePrefix(t, e, prefix, rows)
		require.NoError(t, e.(*badgerdb.Engine).DropDeadTables(t.Context()))
		require.Equal(t, "stays", get(t, e, "a"))
		view := e.Snapshot()
		_, found, err := view.Get(engine.Raw, []byte(prefix+"00001"))
		view.Close()
		require.NoError(t, err)
		require.False(t, found, "a deleted row is back")
		require.NoError(t, e.Close())
	}
}

// limited is a disk of a given size, as far as the engine's plans are concerned.
type limited struct {
	vfs.FS
	size atomic.Int64
}

func (l *limited) GetDiskUsage(dir string) (vfs.DiskUsage, error) {
	size := l.size.Load()
	return vfs.DiskUsage{AvailBytes: uint64(max(0, size-tableBytes(dir))), TotalBytes: uint64(size)}, nil
}

func tableBytes(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, _ error) error {
		if filepath.Ext(path) == ".sst" {
			if info, err := entry.Info(); err == nil {
				bytes += info.Size()
			}
		}
		return nil
	})
	return bytes
}

func TestAFullDiskStartsNoCompactionButDropsDeletedTables(t *testing.T) {
	testlength.SkipIfShort(t)
	dir, disk := t.TempDir(), &limited{FS: vfs.Default}
	disk.size.Store(1 << 40)
	e := open(t, dir, lazy.WithValues(disk))
	defer func() { require.NoError(t, e.Close()) }()
	rows := fill(t, e, "a", filledRows, shortValue)
	maps.Copy(rows, fill(t, e, "m", filledRows, shortValue))
	settle(t, e)

	disk.size.Store(tableBytes(dir) + 2<<20)
	for _, key := range []string{"a00000", "m07999"} { // their table overlaps all others
		var b engine.Batch
		b.Delete(engine.Raw, []byte(key))
		write(t, e, &b)
		delete(rows, key)
	}
	require.ErrorAs(t, e.Compact(t.Context()), new(*engine.NoRoom))

	deletePrefix(t, e, "a", rows)
	before := tableBytes(dir)
	require.NoError(t, e.Compact(t.Context()))
	require.Less(t, tableBytes(dir), before*6/10)
	require.Equal(t, rows, contents(t, e))
}

// nearlyFull returns an engine with a deleted range, on a disk that has so much room left.
func nearlyFull(t *testing.T, liveRows int, room int64) (e *badgerdb.Engine, dir string) {
	dir, disk := t.TempDir(), &limited{FS: vfs.Default}
	disk.size.Store(1 << 40)
	e = open(t, dir, lazy.WithValues(disk)).(*badgerdb.Engine)
	t.Cleanup(func() { require.NoError(t, e.Close()) })
	fill(t, e, "a", liveRows, shortValue)
	rows := fill(t, e, "m", filledRows/2, shortValue)
	settle(t, e)
	deletePrefix(t, e, "m", rows)
	require.NoError(t, e.WriteMemtables(t.Context()))
	disk.size.Store(tableBytes(dir) + room)
	return e, dir
}

// The drop would wait for the space of the tables, and the reader that keeps them for the drop.
func TestAFullDiskDropsNoTablesThatAnIteratorKeeps(t *testing.T) {
	testlength.SkipIfShort(t)
	e, dir := nearlyFull(t, filledRows/4, 1<<20)
	before, view := tableBytes(dir), e.Snapshot()
	it := view.Iterator(engine.Raw, engine.IterOptions{})
	require.ErrorAs(t, e.DropDeadTables(t.Context()), new(*engine.NoRoom))
	require.NoError(t, it.Close())
	view.Close()
	require.NoError(t, e.DropDeadTables(t.Context()))
	require.Less(t, tableBytes(dir), before/2)
}

func TestAFullDiskDropsTablesAlthoughACompactionWaitsForRoom(t *testing.T) {
	testlength.SkipIfShort(t)
	e, dir := nearlyFull(t, 100, 900<<10)
	before := tableBytes(dir)
	for range 10 { // tables of level 0
		put(t, e, "b", "v")
		require.NoError(t, e.Rotate())
	}
	wait.Until(t, "the engine waits for room", e.WaitsForRoom)
	require.NoError(t, e.Compact(t.Context()))
	require.Less(t, tableBytes(dir), before/2)
}

// Ten more tables would make Badger start the compaction that does not fit.
func TestAFullDiskGetsNoTablesFromAttemptsToCompact(t *testing.T) {
	testlength.SkipIfShort(t)
	dir, disk := t.TempDir(), &limited{FS: vfs.Default}
	disk.size.Store(1 << 40)
	e := open(t, dir, lazy.WithValues(disk))
	defer func() { require.NoError(t, e.Close()) }()
	rows := fill(t, e, "k", filledRows/2, shortValue)
	view := e.Snapshot()
	thin(t, e, rows)
	settle(t, e)
	view.Close()
	disk.size.Store(tableBytes(dir) + 2<<20)
	before := e.(*badgerdb.Engine).Tables()
	require.ErrorAs(t, e.Compact(t.Context()), new(*engine.NoRoom))
	require.Equal(t, before, e.(*badgerdb.Engine).Tables())
}

// steps returns how many hundred steps a scan of all rows takes, and closes the view.
func steps(t *testing.T, view engine.Snapshot, reverse bool) (asked int) {
	defer view.Close()
	it := view.Iterator(engine.Raw, engine.IterOptions{Reverse: reverse, Stop: func() error { asked++; return nil }})
	defer func() { require.NoError(t, it.Close()) }()
	for ok := it.First(); ok; ok = it.Next() {
	}
	require.NoError(t, it.Err())
	return asked
}

// The rows are deleted one by one, as by garbage collection, and are too few for a compaction.
func TestOnlyTheFirstScansPassDeletedRows(t *testing.T) {
	for _, reverse := range []bool{false, true} {
		e := deletedRows(t, 10_000)
		older := e.Snapshot()
		put(t, e, "a", "first") // what the engine learns from now on does not hold for the older view
		require.Greater(t, steps(t, older, reverse), 30)
		wait.Until(t, "an iterator needs only one step", func() bool { return steps(t, e.Snapshot(), reverse) == 1 })
		put(t, e, "m005000", "back")
		require.Equal(t, map[string]string{"a": "first", "m005000": "back", "z": "last"}, contents(t, e))
	}
}

func TestCompactBesideWritesFlushesAndClose(t *testing.T) {
	testlength.SkipIfShort(t)
	dir := t.TempDir()
	e := open(t, dir, eager)
	var others sync.WaitGroup
	for _, call := range []func(context.Context) error{e.Flush, e.Compact} {
		others.Go(func() {
			for call(t.Context()) != engine.ErrClosed {
				<-time.After(10 * time.Millisecond)
			}
		})
	}
	rows := map[string]string{}
	for round := range 6 {
		maps.Copy(rows, fill(t, e, fmt.Sprint(round%3), filledRows/8, shortValue<<(round%2)))
		deletePrefix(t, e, fmt.Sprint((round+1)%3), rows)
	}
	require.NoError(t, e.Close())
	others.Wait()
	e = open(t, dir, lazy)
	require.Equal(t, rows, contents(t, e))
	require.NoError(t, e.Close())
}

// watchedDisk calls a function whenever the engine asks for the free space.
type watchedDisk struct {
	vfs.FS
	asked atomic.Pointer[func()]
}

func (w *watchedDisk) GetDiskUsage(dir string) (vfs.DiskUsage, error) {
	if asked := w.asked.Load(); asked != nil {
		(*asked)()
	}
	return w.FS.GetDiskUsage(dir)
}

// Each step of Compact begins with a look at the free space.
func TestCloseAtEachStepOfCompact(t *testing.T) {
	testlength.SkipIfShort(t)
	for step, reached := int32(1), true; reached; step++ {
		disk := &watchedDisk{FS: vfs.Default}
		e := open(t, t.TempDir(), lazy.WithValues(disk))
		thin(t, e, fill(t, e, "k", 200, 4*shortValue))
		var steps atomic.Int32
		closed := make(chan error, 1)
		closeAtStep := func() {
			if steps.Add(1) != step {
				return
			}
			go func() { closed <- e.Close() }()
			select {
			case <-e.(*badgerdb.Engine).Stopping():
			case <-time.After(20 * time.Millisecond): // Close waits for a lock that the caller holds
			}
		}
		disk.asked.Store(&closeAtStep)
		if err := e.Compact(t.Context()); err != nil {
			require.Equal(t, engine.ErrClosed, err)
		}
		if reached = steps.Add(1<<20)-1<<20 >= step; !reached {
			closed <- e.Close()
		}
		require.NoError(t, <-closed, "step %d", step)
	}
}
