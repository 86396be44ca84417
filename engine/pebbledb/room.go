package pebbledb

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
)

// room keeps compactions from filling the disk, which would fail the engine.
//
// The size of a compaction's output is unknown beforehand: that of deleted rows is nothing,
// however large the input. So a compaction starts, and is cancelled before it has taken three
// quarters of the free space, or the room for a flush. Pebble removes its output and starts it again
// at once. It then waits until the disk has more room, or for cancelPause.
type room struct {
	fs    vfs.FS
	dir   string
	floor int64 // free bytes that compactions leave for flushes and the Raft log

	taken    atomic.Int64 // bytes that compactions have written since the last one ended
	cancels  atomic.Int64 // calls of cancelWaiting
	lastFree atomic.Int64 // the available bytes at the last call of measure

	mu      sync.Mutex
	until   time.Time // the end of the pause
	wanted  int64     // free bytes that end the pause sooner
	watcher context.CancelCauseFunc
	earlier int64 // cancellations that may be those of compactions which began before the watcher came
}

const (
	// shortBytes is more than a compaction of level 0 writes.
	shortBytes = 2 * baseLevelSize

	cancelPause = time.Minute

	// floorShare lets a small output pass below the floor, if it leaves this many times its size.
	// Otherwise a disk that is below the floor could not compact even wholly deleted rows.
	floorShare = 8
)

// free returns the available bytes. A file system that cannot tell has room.
func (r *room) free() int64 {
	usage, err := r.fs.GetDiskUsage(r.dir)
	if err != nil {
		return math.MaxInt64
	}
	return int64(min(usage.AvailBytes, math.MaxInt64))
}

// short reports whether a compaction may not fit.
func (r *room) short() bool { return r.free() < shortBytes }

// measure updates lastFree, which pebble reads too often to ask the disk each time.
func (r *room) measure() { r.lastFree.Store(r.free()) }

// noValueFile reports whether the disk had no room for a value file at the last call of measure.
func (r *room) noValueFile() bool { return r.lastFree.Load() < tableSize }

func (r *room) full() error { return &engine.NoRoom{Dir: r.dir, Err: syscall.ENOSPC} }

// fits returns *engine.NoRoom unless twice the given bytes are free.
func (r *room) fits(bytes int64) error {
	if r.free()/2 < bytes {
		return r.full()
	}
	return nil
}

// admit returns an error that cancels a compaction if it must not write so many more bytes.
func (r *room) admit(bytes int64) error {
	free, taken := r.free(), r.taken.Load()
	if output := taken + bytes; free-bytes >= max(output/3, min(r.floor, floorShare*output)) {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.earlier > 0 { // its input may lack the deletions, so the next one may fit
		return pebble.ErrCancelledCompaction
	}
	r.until, r.wanted = time.Now().Add(cancelPause), (free+taken+bytes)/2*3
	if r.watcher != nil {
		r.watcher(r.full())
	}
	return pebble.ErrCancelledCompaction
}

// ended is called at the end of each compaction.
func (r *room) ended(cancelled bool) {
	r.taken.Store(0)
	r.measure()
	r.mu.Lock()
	defer r.mu.Unlock()
	if cancelled && r.earlier > 0 {
		r.earlier--
	}
}

func (r *room) paused() bool {
	r.mu.Lock()
	until, wanted := r.until, r.wanted
	r.mu.Unlock()
	return time.Now().Before(until) && r.free() < wanted
}

// await waits for the end of the pause. It cancels the compaction if ctx ends first, or at a
// call of cancelWaiting.
func (r *room) await(ctx context.Context) error {
	for cancels := r.cancels.Load(); r.paused(); {
		if env.Real().Sleep(ctx, 100*time.Millisecond) != nil || r.cancels.Load() != cancels {
			return pebble.ErrCancelledCompaction
		}
	}
	return nil
}

// cancelWaiting cancels the compactions that wait in await, so that pebble chooses their input again.
func (r *room) cancelWaiting() { r.cancels.Add(1) }

// watch ends the pause, because rows were deleted. It returns a context that a cancellation ends with
// *engine.NoRoom, after one for each running compaction has passed. There is one watcher at a time.
func (r *room) watch(ctx context.Context, running int64) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cancelWaiting() // their input lacks the deletions
	r.until, r.watcher, r.earlier = time.Time{}, cancel, running
	return ctx, func() { cancel(nil) }
}
