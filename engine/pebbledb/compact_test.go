package pebbledb_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/pebbledb"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

const (
	never, often = time.Hour, 5 * time.Millisecond // intervals between looks for deletions

	heapBytes = 6 << 20
	slack     = 300 << 10 // the manifest, and the engine's own rows
)

// sizedDisk is a file system in memory that reports a size.
type sizedDisk struct {
	*vfs.MemFS
	size  atomic.Int64
	least atomic.Int64 // of the free bytes that it has reported

	compaction atomic.Pointer[func()] // is called once, when a compaction creates a file
}

func (d *sizedDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category == "pebble-compaction" {
		if f := d.compaction.Swap(nil); f != nil {
			(*f)()
		}
	}
	return d.MemFS.Create(name, category)
}

func (d *sizedDisk) used() (bytes int64) {
	names, _ := d.List("db")
	for _, name := range names {
		if info, err := d.Stat("db/" + name); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

func (d *sizedDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	free := d.size.Load() - d.used()
	d.least.Store(min(d.least.Load(), free))
	return vfs.DiskUsage{TotalBytes: uint64(d.size.Load()), AvailBytes: uint64(max(free, 0))}, nil
}

func (d *sizedDisk) leave(free int64) {
	d.size.Store(d.used() + free)
	d.least.Store(free)
}

// heap is an engine with heapBytes of rows of one size, in several levels.
type heap struct {
	*pebbledb.Engine
	t           *testing.T
	disk        *sizedDisk
	rows, value int
	zeros       int   // the bytes of a value that compress
	memtables   int64 // bytes
}

func newHeap(t *testing.T, value int, look time.Duration) *heap {
	h := newEmptyHeap(t, value, look)
	h.fill()
	return h
}

func newEmptyHeap(t *testing.T, value int, look time.Duration) *heap {
	h := &heap{t: t, disk: &sizedDisk{MemFS: vfs.NewCrashableMem()}, rows: heapBytes / value, value: value, memtables: 256 << 10}
	h.disk.leave(1 << 40)
	h.open(look)
	t.Cleanup(func() { require.NoError(t, h.Close()) })
	return h
}

func (h *heap) fill() {
	h.change(func(b *engine.Batch, i int) { b.Put(engine.Raw, rowKey(i), h.valueOf(i)) })
	require.NoError(h.t, h.Flush(h.t.Context()))
}

func (h *heap) open(look time.Duration) {
	var err error
	h.Engine, err = pebbledb.OpenSmall("db", pebbledb.Options{FS: h.disk, MemtableBytes: h.memtables}, look)
	require.NoError(h.t, err)
}

func (h *heap) restart(look time.Duration) {
	require.NoError(h.t, h.Close())
	h.open(look)
}

func rowKey(i int) []byte { return fmt.Appendf(nil, "row%06d", i) }

func (h *heap) valueOf(i int) []byte {
	return append(noise(i, h.value-h.zeros), make([]byte, h.zeros)...)
}

// noise returns bytes that do not compress, so that files hold them as they are.
func noise(seed, size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(b) // never fails
	return b
}

func (h *heap) change(row func(b *engine.Batch, i int)) {
	var b engine.Batch
	for i := range h.rows {
		if row(&b, i); b.Bytes() > 32<<10 || i == h.rows-1 {
			_, err := h.Write(&b)
			require.NoError(h.t, err)
			b.Reset()
		}
	}
}

func (h *heap) keep(kept func(int) bool) {
	h.change(func(b *engine.Batch, i int) {
		if !kept(i) {
			b.Delete(engine.Raw, rowKey(i))
		}
	})
}

// keepUncompacted is keep with all rows left on the disk. It empties level 0 first, so that the
// tables of the tombstones are too few there for pebble to compact them by itself.
func (h *heap) keepUncompacted(kept func(int) bool) {
	require.NoError(h.t, h.CompactAll())
	h.keep(kept)
	require.NoError(h.t, h.Flush(h.t.Context()))
	require.NoError(h.t, h.Settle())
	require.Greater(h.t, h.disk.used(), int64(heapBytes))
}

// requireRows checks that a view shows exactly the kept rows, closes it, and returns their number.
func (h *heap) requireRows(view engine.Snapshot, kept func(int) bool) (rows int) {
	h.t.Helper()
	defer view.Close()
	it := view.Iterator(engine.Raw, engine.IterOptions{})
	defer it.Close()
	ok := it.First()
	for i := range h.rows {
		if kept(i) {
			require.True(h.t, ok, "row %d is missing: %v", i, it.Err())
			value, err := it.Value()
			require.NoError(h.t, err)
			require.True(h.t, bytes.Equal(rowKey(i), it.Key()) && bytes.Equal(h.valueOf(i), value), "row %d", i)
			ok, rows = it.Next(), rows+1
		}
	}
	require.False(h.t, ok)
	require.NoError(h.t, it.Err())
	return rows
}

func all(int) bool  { return true }
func none(int) bool { return false }

// eachDeletion runs a test for short and for separated values, and for each way to delete most rows.
func eachDeletion(t *testing.T, test func(t *testing.T, value int, remove func(*heap) (kept func(int) bool))) {
	for name, remove := range map[string]func(*heap) func(int) bool{
		"range": func(h *heap) func(int) bool {
			_, err := h.DeleteRange(engine.Raw, rowKey(h.rows/10), nil)
			require.NoError(h.t, err)
			return func(i int) bool { return i < h.rows/10 }
		},
		"neighbours": func(h *heap) func(int) bool {
			h.keep(none)
			return none
		},
		"scattered": func(h *heap) func(int) bool {
			kept := func(i int) bool { return i%10 == 0 }
			h.keep(kept)
			return kept
		},
	} {
		for _, value := range []int{800, 16 << 10} {
			t.Run(fmt.Sprintf("%s/%d", name, value), func(t *testing.T) {
				t.Parallel()
				test(t, value, remove)
			})
		}
	}
}

func TestCompactGivesSpaceBack(t *testing.T) {
	t.Parallel()
	eachDeletion(t, func(t *testing.T, value int, remove func(*heap) func(int) bool) {
		h := newHeap(t, value, never)
		kept := remove(h)
		require.NoError(t, h.Compact(t.Context()))
		rows := h.requireRows(h.Snapshot(), kept)
		require.Less(t, h.disk.used(), int64(rows*value*11/10+slack))
		steps, err := h.Steps()
		require.NoError(t, err)
		require.LessOrEqual(t, steps, uint64(rows+30)) // each table of level 0 has a sequence number
	})
}

func TestDeletionsAreCompactedWithoutFurtherWrites(t *testing.T) {
	t.Parallel()
	for _, restarts := range []bool{false, true} {
		t.Run(fmt.Sprint("restart=", restarts), func(t *testing.T) {
			t.Parallel()
			eachDeletion(t, func(t *testing.T, value int, remove func(*heap) func(int) bool) {
				h := newHeap(t, value, map[bool]time.Duration{false: often, true: never}[restarts])
				kept := remove(h)
				if restarts {
					h.restart(often)
				}
				rows := h.requireRows(h.Snapshot(), kept)
				wait.Passes(t, func(e *assert.CollectT) {
					assert.Less(e, h.disk.used(), int64(2*rows*value+heapBytes/5+slack))
				})
				h.requireRows(h.Snapshot(), kept)
			})
		})
	}
}

// Pebble estimates once what a range tombstone covers, and overlooks the rows in level 0. Here they
// are just leaving that level, and the tombstone's table follows them without being rewritten.
func TestARangeIsCompactedThatWasDeletedWhileItsRowsLeftLevel0(t *testing.T) {
	t.Parallel()
	h := newHeap(t, 800, never)
	h.keep(none)
	require.NoError(t, h.Compact(t.Context()))
	h.memtables = 64 << 20
	h.restart(never)
	h.change(func(b *engine.Batch, i int) { b.Put(engine.Raw, rowKey(i), h.valueOf(i)) })
	require.NoError(t, h.Flush(t.Context()))
	remove := func() {
		_, err := h.DeleteRange(engine.Raw, rowKey(0), []byte("z"))
		assert.NoError(t, err)
		assert.NoError(t, h.FlushAndMeasure())
	}
	h.disk.compaction.Store(&remove)
	require.NoError(t, h.CompactAll())
	require.NoError(t, h.CompactAt(engine.Raw, []byte("y"))) // no rows lie there, so this only moves a table
	require.Greater(t, h.disk.used(), int64(heapBytes))

	look := h.Reclaimer()
	for range 10 {
		require.NoError(t, look())
	}
	require.Less(t, h.disk.used(), int64(100<<10))
}

// Pebble may have compacted the deleted rows by itself, while another compaction still holds their files.
func TestFilesThatPebbleStillHoldsAreWaitedFor(t *testing.T) {
	t.Parallel()
	for name, reclaim := range map[string]func(*heap) error{
		"compact": func(h *heap) error { return h.Compact(h.t.Context()) },
		"drop":    func(h *heap) error { _, err := h.Drop(); return err },
	} {
		t.Run(name, func(t *testing.T) {
			h := newHeap(t, 800, never)
			release, err := h.HoldFiles()
			require.NoError(t, err)
			_, err = h.DeleteRange(engine.Raw, nil, nil)
			require.NoError(t, err)
			require.NoError(t, h.CompactAll())

			released := make(chan error, 1)
			time.AfterFunc(50*time.Millisecond, func() { released <- release() })
			defer func() { require.NoError(t, <-released) }()
			require.NoError(t, reclaim(h))
			require.Less(t, h.disk.used(), int64(slack))
		})
	}
}

// A snapshot carries the tombstones into the last level, where they are too few for pebble.
func TestCompactAfterASnapshotHasClosed(t *testing.T) {
	t.Parallel()
	h := newHeap(t, 800, never)
	view := h.Snapshot()
	kept := func(i int) bool { return i%20 != 0 }
	h.keep(kept)
	require.NoError(t, h.Compact(t.Context()))
	h.requireRows(view, all)
	require.NoError(t, h.Compact(t.Context()))
	steps, err := h.Steps()
	require.NoError(t, err)
	require.LessOrEqual(t, steps, uint64(h.requireRows(h.Snapshot(), kept)+30))
}

func TestCompactEndsWithItsContextOrTheEngine(t *testing.T) {
	t.Parallel()
	h := newHeap(t, 800, never)
	h.keep(none)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, h.Compact(ctx), context.Canceled)
	var calls sync.WaitGroup
	old := h.Engine
	calls.Go(func() {
		err := old.Compact(t.Context())
		for err == nil {
			err = old.Compact(t.Context())
		}
		assert.ErrorIs(t, err, engine.ErrClosed)
	})
	h.restart(never)
	calls.Wait()
	h.requireRows(h.Snapshot(), none)
}

func TestACompactionDoesNotFillTheDisk(t *testing.T) {
	t.Parallel()
	h := newHeap(t, 800, never)
	kept := func(i int) bool { return i%10 != 0 }
	h.keepUncompacted(kept)
	h.disk.leave(200 << 10)
	require.ErrorAs(t, h.Compact(t.Context()), new(*engine.NoRoom))
	require.Positive(t, h.disk.least.Load())
	h.requireRows(h.Snapshot(), kept)

	h.keep(none) // the engine still takes writes, and these make room
	h.disk.leave(600 << 10)
	require.NoError(t, h.Compact(t.Context()))
	require.Less(t, h.disk.used(), int64(slack))
}

func TestWhollyDeletedTablesMakeRoomForTheRest(t *testing.T) {
	t.Parallel()
	h := newHeap(t, 800, never)
	kept := func(i int) bool { return i < h.rows/4 && i%10 != 0 }
	h.keepUncompacted(kept)
	h.disk.leave(100 << 10)
	require.NoError(t, h.Compact(t.Context()))
	require.Less(t, h.disk.used(), int64(heapBytes/4+slack))
	h.requireRows(h.Snapshot(), kept)
}

func TestNoTableIsDroppedThatASnapshotShows(t *testing.T) {
	t.Parallel()
	h := newHeap(t, 800, never)
	view := h.Snapshot()
	_, err := h.DeleteRange(engine.Raw, nil, nil)
	require.NoError(t, err)
	dropped, err := h.Drop()
	require.NoError(t, err)
	h.requireRows(view, all)
	require.Zero(t, dropped)
}

func TestNoRangeIsDroppedThatHasRowsAgain(t *testing.T) {
	t.Parallel()
	h := newHeap(t, 16<<10, never)
	require.NoError(t, h.DropFamily(engine.Raw))
	h.requireRows(h.Snapshot(), all)
}

// The value files are too young when the deletions are compacted, and nothing happens afterwards.
func TestAnIdleEngineRewritesValueFilesOnceTheyAreOld(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	h := newHeap(t, 16<<10, never)
	h.memtables = 3 << 20 // the files must be three seconds old
	h.restart(often)
	h.keep(func(i int) bool { return i%10 == 0 })
	wait.Until(t, "half of the space is free", func() bool { return h.disk.used() < heapBytes/2 })
}

// Rows return to ranges that were just found empty, while tables are dropped and value files are
// rewritten. Every other round ends with a power cut.
func TestDroppingKeepsWhatIsWrittenMeanwhile(t *testing.T) {
	t.Parallel()
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	for _, value := range []int{800, 4 << 10} {
		h := newHeap(t, value, often)
		gone := make([]bool, h.rows)
		for round := range 6 {
			h.disk.leave(512 << 20)
			from := r.IntN(h.rows / 2)
			to := from + r.IntN(h.rows/2)
			for i := from; i < to; i++ {
				gone[i] = true
			}
			h.keep(func(i int) bool { return i < from || i >= to })
			var dropping sync.WaitGroup
			dropping.Go(func() {
				_, err := h.Drop()
				assert.NoError(t, err)
			})
			for range 500 {
				var b engine.Batch
				i := r.IntN(h.rows)
				b.Put(engine.Raw, rowKey(i), h.valueOf(i))
				_, err := h.Write(&b)
				require.NoError(t, err)
				gone[i] = false
			}
			dropping.Wait()
			if round%2 == 1 {
				require.NoError(t, h.Flush(t.Context()))
				cut := h.disk.CrashClone(vfs.CrashCloneCfg{})
				require.NoError(t, h.Close())
				h.disk.MemFS = cut
				h.open(often)
			}
			h.requireRows(h.Snapshot(), func(i int) bool { return !gone[i] })
		}
		require.NoError(t, h.Compact(t.Context()))
		h.requireRows(h.Snapshot(), func(i int) bool { return !gone[i] })
	}
}

func TestTheUsedSizeIncludesValueFilesAfterARestart(t *testing.T) {
	t.Parallel()
	h := newHeap(t, 16<<10, never)
	h.restart(never)
	require.InDelta(t, heapBytes, h.Stats().DiskBytes, slack)
	h.keep(none)
	require.NoError(t, h.Compact(t.Context()))
	require.Less(t, h.Stats().DiskBytes, uint64(slack))
}
