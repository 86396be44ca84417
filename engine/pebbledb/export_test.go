package pebbledb

import (
	"fmt"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

// OpenSmall opens an engine whose tables and levels are so small that a few MiB fill several
// levels, and that looks for deletions at the given interval. Pebble's own search for tombstones is
// off, so that it does not do the engine's work.
func OpenSmall(dir string, o Options, look time.Duration) (*Engine, error) {
	e := newEngine(dir, o)
	e.lookEvery = look
	return e, e.open(dir, func(p *pebble.Options) {
		p.LBaseMaxBytes, p.L0CompactionThreshold = 512<<10, 8
		p.Experimental.TombstoneDenseCompactionThreshold = -1
		for i := range p.TargetFileSizes {
			p.TargetFileSizes[i] = 256 << 10
		}
	})
}

// OpenLooking is Open with another interval between the engine's looks at its tables.
func OpenLooking(dir string, o Options, look time.Duration) (*Engine, error) {
	e := newEngine(dir, o)
	e.lookEvery = look
	return e, e.open(dir, func(*pebble.Options) {})
}

// OpenWithCores is Open on a machine with so many cores.
func OpenWithCores(dir string, o Options, cores int) (*Engine, error) {
	e := newEngine(dir, o)
	e.cores = cores
	return e, e.open(dir, func(*pebble.Options) {})
}

// Steps returns how many stored entries a scan of everything visits, including deleted ones.
func (e *Engine) Steps() (uint64, error) {
	it, err := e.db.NewIter(nil)
	if err != nil {
		return 0, err
	}
	for ok := it.First(); ok; ok = it.Next() {
	}
	steps := it.Stats().InternalStats.PointCount
	return steps, it.Close()
}

// Drop removes the wholly deleted tables, as on a nearly full disk, and returns their number.
func (e *Engine) Drop() (int, error) {
	if err := e.flushBeside(e.life); err != nil {
		return 0, err
	}
	return e.dropDeleted(e.life)
}

// DropFamily drops a family as if it had just been found empty.
func (e *Engine) DropFamily(cf engine.CF) error {
	lower, upper := bounds(cf, nil, nil)
	_, _, err := e.dropSome(e.life, []span{{lower, upper}})
	return err
}

// HoldFiles keeps the present files on the disk, as a running compaction does, until release is called.
func (e *Engine) HoldFiles() (release func() error, err error) {
	it, err := e.db.NewIter(nil)
	return it.Close, err
}

// Break has the engine notice a storage failure.
func (e *Engine) Break() { e.events().BackgroundError(errors.New("planted")) }

// Dump prints every stored entry and the format version.
func (e *Engine) Dump() (string, error) {
	var s strings.Builder
	fmt.Fprintf(&s, "format major version %d\n", e.db.FormatMajorVersion())
	it, err := e.db.NewIter(nil)
	if err != nil {
		return "", err
	}
	for ok := it.First(); ok; ok = it.Next() {
		fmt.Fprintf(&s, "%q = %q\n", it.Key(), it.Value())
	}
	return s.String(), it.Close()
}

// MakeTablesOf sets how large ingested tables become.
func (e *Engine) MakeTablesOf(bytes int) { e.tableBytes = bytes }

// RenderLog is what the logger makes of a message.
func RenderLog(format string, args ...any) string { return render(format, args) }

// Release gives up the files of an engine that has failed, or not.
func (e *Engine) Release() {
	if e.Close() != nil {
		_ = e.db.Close()
		_ = e.lock.Close()
	}
}

// Files is the file system that pebble gets.
func Files(fs vfs.FS) vfs.FS { return files{FS: fs} }

// MostCompactions returns how many compactions pebble may run at once.
func (e *Engine) MostCompactions() int {
	options := e.opts.pebble(e)
	defer options.Cache.Unref()
	_, most := options.CompactionConcurrencyRange()
	return most
}

// CompactAll moves all rows into the last level, and waits until the old tables are removed.
func (e *Engine) CompactAll() error {
	if err := e.db.Compact(e.life, []byte{0}, []byte{255}, false); err != nil {
		return err
	}
	return e.awaitRemovals(e.life)
}

// Settle waits until no compaction runs and no file awaits its removal.
func (e *Engine) Settle() error {
	return e.until(e.life, "settle", func() (bool, error) {
		m := e.db.Metrics()
		return m.Compact.NumInProgress == 0 && m.Table.ZombieCount == 0 && m.Table.ObsoleteCount == 0, nil
	})
}

// Paused reports whether compactions wait for room.
func (e *Engine) Paused() bool { return e.room.paused() }

// Watched reports whether somebody has begun to compact deleted rows.
func (e *Engine) Watched() bool {
	e.room.mu.Lock()
	defer e.room.mu.Unlock()
	return e.room.watcher != nil
}

// Reclaimer returns a function that takes one look at the deletions.
func (e *Engine) Reclaimer() func() error { return (&reclaimer{Engine: e, owed: true}).look }

// RewritesValueFiles reports whether pebble may rewrite a value file.
func (e *Engine) RewritesValueFiles() bool { return e.apart().TargetGarbageRatio < 1 }

// Cut removes a range of a family from the tables, as dropping a table does with those that it overlaps.
func (e *Engine) Cut(cf engine.CF, from, to []byte) error {
	lower, upper := bounds(cf, from, to)
	return e.db.Excise(e.life, pebble.KeyRange{Start: lower, End: upper})
}

// CompactAt compacts the tables that hold a key, down to the deepest level that has such a table now.
func (e *Engine) CompactAt(cf engine.CF, key []byte) error {
	return e.compactAt(e.life, appendKey(nil, cf, key))
}

// FlushAndMeasure writes the memtables as tables, and waits until pebble has measured those.
func (e *Engine) FlushAndMeasure() error {
	if err := e.flushBeside(e.life); err != nil {
		return err
	}
	_, err := e.levels(e.life)
	return err
}

// IdleCompactor returns a function that takes one look at level 0.
func (e *Engine) IdleCompactor() func() error { return (&idleCompactor{Engine: e}).look }

// Layers returns the number of layers in level 0.
func (e *Engine) Layers() int { return int(e.db.Metrics().Levels[0].Sublevels) }
