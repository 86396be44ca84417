package badgerdb

import (
	"context"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/dgraph-io/badger/v4"
	"github.com/pkg/errors"
)

// watchInterval is how often watch looks for a finished table.
const watchInterval = 100 * time.Millisecond

// watch notices that Badger has written a memtable, which it does silently. It checks
// only when enough was written to fill a good part of one.
func (e *Engine) watch() {
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	for {
		select {
		case <-e.stop:
			return
		case <-e.failed:
			return
		case <-ticker.C:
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
	e.observing.Lock()
	defer e.observing.Unlock()
	before := e.unflushed.Load()
	// NB: the newest version may fall when a compaction drops a tombstone.
	newest := newestVersion(e.db.Tables())
	if newest <= e.durable.Load() {
		return nil
	}
	// Badger syncs the table and its manifest, but not the table's name.
	if err := syncDir(e.dir); err != nil {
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
// written, at the version of the last batch, and dropped. It blocks writers and
// compacts level zero: some ten milliseconds in a small engine.
func (e *Engine) Flush(ctx context.Context) error {
	if e.refusal() == nil && !e.opts.ReadOnly && e.durable.Load() < e.last.Load() {
		if err := e.awaitRoom(ctx); err != nil {
			return err
		}
	}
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

func (e *Engine) flush() error {
	e.brake.Observe(e.last.Load(), 0) // writers wait until compactions have ended
	if err := e.syncApart(); err != nil {
		return err
	}
	last := e.last.Load()
	txn := e.db.NewTransactionAt(last, true)
	if err := txn.Set(scratchKey, nil); err != nil {
		return err
	}
	if err := e.room.ahead(logSlack); err != nil {
		return err
	}
	if err := txn.CommitAt(last, nil); err != nil {
		return err
	}
	e.wrote(filling{}, 0)
	if err := e.room.wrote(logSlack); err != nil {
		return err
	}
	e.room.free() // for the table that is written now
	if err := e.db.DropPrefix(scratchKey); err != nil {
		return err
	}
	e.memtable.held, e.memtable.apart = filling{}, 0
	if err := e.room.wrote(0); err != nil {
		return err
	}
	return e.observe()
}

func syncDir(dir string) error {
	d, err := vfs.Default.OpenDir(dir)
	if err != nil {
		return err
	}
	if err := d.Sync(); err != nil {
		_ = d.Close()
		return err
	}
	return d.Close()
}
