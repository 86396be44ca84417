package pebbledb_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/pebbledb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// newWideHeap returns a heap whose rows lie in tables of the usual size, in the last level.
func newWideHeap(t *testing.T) *heap {
	h := &heap{t: t, disk: &sizedDisk{MemFS: vfs.NewMem()}, rows: heapBytes / 800, value: 800}
	h.disk.leave(1 << 40)
	h.Engine = open(t, "db", pebbledb.Options{FS: h.disk, MemtableBytes: 8 << 20}).(*pebbledb.Engine)
	t.Cleanup(func() {
		h.disk.leave(1 << 40)
		require.NoError(t, h.Close())
	})
	h.change(func(b *engine.Batch, i int) { b.Put(engine.Raw, rowKey(i), h.valueOf(i)) })
	require.NoError(t, h.CompactAll())
	return h
}

// addLayer flushes a table that overlaps all others.
func (h *heap) addLayer() {
	var b engine.Batch
	for i := 0; i < h.rows; i += 100 {
		b.Put(engine.Raw, rowKey(i), nil)
	}
	_, err := h.Write(&b)
	require.NoError(h.t, err)
	ctx, cancel := context.WithTimeout(h.t.Context(), time.Minute)
	defer cancel()
	require.NoError(h.t, h.Flush(ctx))
}

func TestWritesGoOnWhileLevel0CannotBeCompacted(t *testing.T) {
	t.Parallel()
	h := newWideHeap(t)
	h.disk.leave(2 << 20)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; i < 300 && h.Debt() < 1; i++ { // pebble may merge some layers
			h.addLayer()
		}
		h.addLayer()
	}()
	wait.Until(t, "the writes end or stall", func() bool { return isClosed(done) || h.Stats().Stalls > 0 })
	stalls := h.Stats().Stalls
	h.disk.leave(1 << 40)
	<-done
	require.Zero(t, stalls)
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// hookedDisk calls a function before a compaction creates a table.
type hookedDisk struct {
	vfs.FS
	before func()
}

func (d *hookedDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category == "pebble-compaction" && strings.HasSuffix(name, ".sst") {
		d.before()
	}
	return d.FS.Create(name, category)
}

func TestWritesWaitForLevel0WhileTheDiskHasRoom(t *testing.T) {
	t.Parallel()
	resume := make(chan struct{})
	e := open(t, "db", pebbledb.Options{FS: &hookedDisk{vfs.NewMem(), func() { <-resume }}})
	var layers atomic.Int64
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ; layers.Load() < 70; layers.Add(1) {
			put(t, e, "k", "v")
			assert.NoError(t, e.Flush(t.Context()))
			e.Debt()
		}
	}()
	wait.Until(t, "the writes end or stall", func() bool { return isClosed(done) || e.Stats().Stalls > 0 })
	stalledAt := layers.Load()
	close(resume)
	<-done
	require.NoError(t, e.Close())
	require.EqualValues(t, 64, stalledAt)
}

// The paused compaction holds the deleted tables, and many flushes have preceded the deletion.
func TestDeletingEverythingFreesTheDiskUnderAPausedCompaction(t *testing.T) {
	t.Parallel()
	h := newWideHeap(t)
	h.disk.leave(700 << 10)
	for range 40 {
		h.addLayer()
	}
	wait.Until(t, "compactions are paused", h.Paused)
	h.disk.leave(200 << 10)
	_, err := h.DeleteRange(engine.Raw, nil, nil)
	require.NoError(t, err)
	require.NoError(t, h.Compact(t.Context()))
	require.Less(t, h.disk.used(), int64(slack))
}

// A compaction that began before the deletion does not fit. The next one has next to nothing to write.
func TestAnEarlierCompactionDoesNotFailThatOfDeletedRows(t *testing.T) {
	t.Parallel()
	h := newWideHeap(t)
	began, resume := make(chan struct{}), make(chan struct{})
	hold := func() {
		close(began)
		<-resume
	}
	h.disk.compaction.Store(&hold)
	for range 20 { // enough for one compaction, and too few for a second
		h.addLayer()
	}
	wait.Until(t, "a compaction has begun", func() bool { return isClosed(began) })
	h.disk.leave(200 << 10)
	_, err := h.DeleteRange(engine.Raw, nil, nil)
	assert.NoError(t, err)
	compacted := make(chan error, 1)
	go func() { compacted <- h.Compact(t.Context()) }()
	func() {
		defer close(resume) // also after a failure, or the engine could not close
		wait.Until(t, "the compaction is watched", h.Watched)
	}()
	require.NoError(t, <-compacted)
	require.Less(t, h.disk.used(), int64(slack))
}

func TestACompactionLeavesRoomForAFlush(t *testing.T) {
	t.Parallel()
	h := newWideHeap(t)
	h.addLayer()
	h.keep(func(i int) bool { return i%100 != 1 })
	require.NoError(t, h.Flush(t.Context()))
	h.disk.leave(5 << 20)
	require.ErrorAs(t, h.Compact(t.Context()), new(*engine.NoRoom))
	require.Greater(t, h.disk.least.Load(), int64(3<<20))
}

func TestACompactionThatDidNotFitWaitsForMoreRoom(t *testing.T) {
	t.Parallel()
	h := newHeap(t, 800, never)
	h.keepUncompacted(func(i int) bool { return i%2 == 0 })
	look := h.Reclaimer()
	h.disk.leave(100 << 10)
	failures := 0
	for range 100 {
		if look() != nil {
			failures++
		}
	}
	require.Equal(t, 1, failures)
	h.disk.leave(512 << 20)
	for range 30 {
		require.NoError(t, look())
	}
	wait.Until(t, "a quarter of the space is free", func() bool { return h.disk.used() < heapBytes*3/4 })
}

func TestAFlushThatTakesTheRoomStopsRewritesOfValueFiles(t *testing.T) {
	t.Parallel()
	h := newHeap(t, 16<<10, never)
	require.True(t, h.RewritesValueFiles())
	require.NoError(t, h.Settle())
	h.disk.leave(8 << 20)
	h.addLayer()
	require.False(t, h.RewritesValueFiles())
}

// A table that was cut keeps all its values, but pebble counts a part of them as garbage, and would
// rewrite their files for ever. The drop that has cut it may have ended the lack of space.
func TestTablesThatWereCutAreRewrittenOnADiskWithRoom(t *testing.T) {
	t.Parallel()
	h := newHeap(t, 16<<10, never)
	require.NoError(t, h.CompactAll())
	for i := 0; i < h.rows; i += 10 {
		require.NoError(t, h.Cut(engine.Raw, rowKey(i+1), rowKey(i+10)))
	}
	h.restart(often)
	wait.Until(t, "half of the space is free", func() bool { return h.disk.used() < heapBytes/2 })
	h.requireRows(h.Snapshot(), func(i int) bool { return i%10 == 0 })
}
