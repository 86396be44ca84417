package badgerdb

import (
	"cmp"
	"context"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/atomicfile"
)

// watchInterval is how often watch looks for a finished table.
const watchInterval = 100 * time.Millisecond

// watch notices that Badger has written a memtable, which it does silently. It checks
// only when enough was written to fill a good part of one. It also samples the pressure.
func (e *Engine) watch() {
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	samples := time.NewTicker(e.opts.interval)
	defer samples.Stop()
	for {
		select {
		case <-e.stop:
			return
		case <-e.failed:
			return
		case <-ticker.C:
		case <-samples.C:
			e.samplePressure()
		}
		if e.unflushed.Load() >= e.memtable.size/4 {
			if err := e.observe(); err != nil {
				_ = e.fail(err)
			}
		}
	}
}

// observe moves durable to the newest version that is in a table. Memtables are
// written in order and batches never span two, so everything before it is in a
// table as well.
func (e *Engine) observe() error {
	e.inUse.RLock()
	defer e.inUse.RUnlock()
	if e.refusal() != nil {
		return nil
	}
	e.observing.Lock()
	defer e.observing.Unlock()
	before := e.unflushed.Load()
	// NB: the newest version may fall when a compaction drops a tombstone.
	newest := newestVersion(e.db.Tables())
	if newest <= e.durable.Load() {
		return nil
	}
	// Badger syncs the table and its manifest, but not the table's name.
	if err := atomicfile.SyncDir(e.dir); err != nil {
		return errors.Wrap(err, "sync the engine's directory")
	}
	e.durable.Store(newest)
	e.unflushed.Add(-min(before, e.memtable.size))
	e.flushes.Add(1)
	return nil
}

func newestVersion(tables []badger.TableInfo) (newest uint64) {
	for _, t := range tables {
		newest = max(newest, t.MaxVersion)
	}
	return newest
}

// Flush implements engine.Engine. Badger has no flush, but dropping a key prefix
// writes all memtables first, if there is something to drop; so a scratch key is
// written, at the version of the last batch, and dropped. That blocks readers and writers, and
// compacts level zero: some ten milliseconds in a small engine. A large one pads its memtable instead.
func (e *Engine) Flush(ctx context.Context) error {
	if e.refusal() == nil && !e.opts.ReadOnly && e.durable.Load() < e.last.Load() {
		if done, err := e.flushByPadding(ctx); done || err != nil {
			return cmp.Or(e.refusal(), err)
		}
	}
	if e.refusal() == nil && e.durable.Load() == e.last.Load() {
		return ctx.Err()
	}
	e.flushing.Add(1)
	err := e.steer(ctx)
	e.flushing.Add(-1)
	if err != nil {
		return err
	}
	defer e.endSteering()
	e.writing.Lock()
	defer e.writing.Unlock()
	if err := e.refusal(); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if e.opts.ReadOnly || e.durable.Load() == e.last.Load() {
		return nil
	}
	if err := e.flush(); err != nil {
		return e.fail(errors.Wrap(cause(err), "flush"))
	}
	if durable, last := e.durable.Load(), e.last.Load(); durable < last {
		return e.fail(errors.Errorf("flush: tables end at %d, but the last batch is %d", durable, last))
	}
	return e.refusal()
}

// flushByPadding waits until the disk has room for a flush. If the compaction of level 0 is large or
// may not fit, it writes the memtables without one, and returns true. Within DropPrefix that compaction
// would block all reads and writes for seconds, or while it waits for room that they could make.
func (e *Engine) flushByPadding(ctx context.Context) (done bool, err error) {
	err = e.awaitRoom(ctx, func() error {
		if err := e.probeRoom(e.opts.MemtableBytes); err != nil || e.mayBlockForFlush() {
			return err
		}
		_, err := e.writeMemtables(ctx)
		done = err == nil
		return err
	})
	return done, err
}

// maxBlockingBytes is what a flush writes and compacts in about a quarter of a second.
const maxBlockingBytes = 16 << 20

// mayBlockForFlush reports whether the compaction in a flush can end without waiting for room, and
// either ends soon or is all that fits.
func (e *Engine) mayBlockForFlush() bool {
	e.inUse.RLock()
	defer e.inUse.RUnlock()
	if e.refusal() != nil {
		return false
	}

	input := sizeOf(e.level0Input(e.db.Tables())) + e.unflushed.Load()
	if input > maxBlockingBytes && e.mustFit(input+2*e.memtable.size) == nil {
		return false
	}
	return e.mustFit(input+e.opts.MemtableBytes) == nil
}

// flush writes all memtables as tables, and compacts level 0.
// REQUIRES: as of dropPrefixes.
func (e *Engine) flush() error { return e.dropPrefixes(nil) }

// startFlush has Badger write the current memtable as a table, unless all batches are durable. It
// returns the last batch in it. Unlike Flush it blocks no reader, and writers only for the padding.
func (e *Engine) startFlush() (uint64, error) {
	e.writing.Lock()
	defer e.writing.Unlock()
	last := e.last.Load()
	if err := e.stopped(); err != nil || last <= e.durable.Load() {
		return last, err
	}
	if err := e.mustFit(2 * e.memtable.size); err != nil { // the padding is reserved twice (room.go)
		return last, err
	}
	if err := e.rotate(); err != nil {
		return last, e.fail(errors.Wrap(cause(err), "flush"))
	}
	return last, nil
}

// writeMemtables is like startFlush, but waits for the table.
func (e *Engine) writeMemtables(ctx context.Context) (uint64, error) {
	last, err := e.startFlush()
	for err == nil && e.durable.Load() < last {
		if err = e.observe(); err != nil {
			return last, e.fail(err)
		}
		err = cmp.Or(ctx.Err(), e.rest(watchInterval/20))
	}
	return last, err
}
