package pebbledb

import (
	"context"
	"sync/atomic"

	"github.com/flotillakv/flotilla/engine"
)

// memtableStop and level0Stop are how many full memtables, and layers of tables in level 0,
// stop writers. From level0Compact layers on, pebble compacts them. Each such compaction rewrites
// the whole level below, so the more layers share one, the less a row costs.
const (
	memtableStop  = 12
	level0Compact = 16
	level0Stop    = 64
)

// entryBytes is the approximate overhead of an operation in a memtable.
const entryBytes = 100

// unflushed estimates how many bytes the memtables hold. Pebble reports how large they
// are, but not how full the newest one is.
type unflushed struct{ bytes, total atomic.Int64 }

func (u *unflushed) wrote(bytes int) {
	u.total.Add(int64(bytes))
	u.bytes.Add(int64(bytes))
}

// turn is called before a flush of all memtables, and its result after that flush. It removes the
// error that the estimate has gathered: only what was written in between can be unflushed.
func (u *unflushed) turn() (flushed func()) {
	before := u.total.Load()
	return func() { u.bytes.Store(u.total.Load() - before) }
}

// flushed accounts for a flush of the given bytes.
func (u *unflushed) flushed(bytes uint64) { u.bytes.Add(-int64(bytes)) }

// settle clamps the estimate to the range possible for memtables of this total size, of
// which only the newest is not full, and returns it.
func (u *unflushed) settle(size, newest int64) int64 {
	estimate := u.bytes.Load()
	settled := max(0, size-newest, min(estimate, size))
	u.bytes.Add(settled - estimate)
	return settled
}

// Debt implements engine.Engine. Each call also adjusts the brakes and the cache.
func (e *Engine) Debt() float64 {
	e.inUse.RLock()
	defer e.inUse.RUnlock()
	if e.refusal() != nil {
		return 0
	}
	m := e.db.Metrics()
	e.resizeCache(m)
	waiting := e.unflushed.settle(int64(m.MemTable.Size), e.opts.memtableSize())
	memtables, layers := float64(waiting)/float64(e.opts.memtableSize()), float64(m.Levels[0].Sublevels)
	e.level0Full.Store(layers >= level0Stop)
	// Pebble rewrites value files only when no other compaction is due.
	garbage := garbageOf(m)
	e.flushBrake.Observe(e.last.Load(), engine.Slack(memtables, 1, 2.5))
	e.compactionBrake.Observe(e.last.Load(), min(
		engine.Slack(layers, level0Compact, 1.75*level0Compact),
		engine.Slack(garbage, garbageRatio, 1.2*garbageRatio)))
	return min(1, max(memtables/memtableStop, layers/level0Stop))
}

// awaitLevel0 stops a writer while level 0 is full, unless the disk is short of space. Then the
// compaction may not fit, and only further writes can delete rows and make room for it. Pebble's own
// limit knows no such exception.
func (e *Engine) awaitLevel0() error {
	if !e.level0Full.Load() || e.opts.ReadOnly {
		return nil
	}
	stalled := false
	return e.until(context.Background(), "wait for level 0", func() (bool, error) {
		if e.room.short() || e.room.paused() {
			return true, nil
		}
		full := e.db.Metrics().Levels[0].Sublevels >= level0Stop
		e.level0Full.Store(full)
		if full && !stalled {
			stalled = true
			e.stalls.Add(1)
		}
		return !full, nil
	})
}

// mostCompactions limits the concurrent compactions on any machine, and with them their buffers.
const mostCompactions = 8

// compactionSlots returns how many compactions may run at once, usually and at most. Pebble uses
// more than the usual number only when it has a backlog.
func (e *Engine) compactionSlots() (usual, most int) {
	// Each compaction pauses by itself, so under the brake every further one adds to the share of
	// the processors that requests lose.
	least, byCores := 2, e.cores/2
	if e.compactionBrake.Force() > 0 {
		least, byCores = 1, e.cores/4
	}

	// A value file cannot be cancelled, so many compactions at once could overfill a disk.
	byDisk := int(min(e.room.lastFree.Load()/shortBytes, mostCompactions))
	return 1, max(least, min(byCores, byDisk))
}
