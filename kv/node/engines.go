package node

import (
	"cmp"
	"math"
	"runtime"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/engine/pebbledb"
	"github.com/flotillakv/flotilla/network"
)

// chooseEngine returns the engine for a directory: the one it was made with, else the one asked
// for, else pebble. Only pebble reports a damaged block in an ordinary read.
func chooseEngine(made, asked string) string { return cmp.Or(made, asked, Pebble) }

// syncsTables reports whether an engine's flushed tables survive a power cut. Badger writes
// tables through memory maps, which its library does not sync on Windows (ristretto 2.2,
// z/mmap_windows.go).
func syncsTables(engine, goos string) bool { return engine != Badger || goos != "windows" }

// resolveEngine puts the engine of the directory into the configuration.
func (n *Node) resolveEngine() {
	made := ""
	if n.dir.ident != nil {
		made = n.dir.ident.engine
	}
	engine := chooseEngine(made, n.config.Storage.Engine)
	n.config.Storage.Engine, n.settings.config.Storage.Engine = engine, engine
	if !syncsTables(engine, runtime.GOOS) {
		n.base.Warn("Badger does not sync its tables on Windows: a power cut may lose acknowledged writes. "+
			"Start a new store with pebble in an empty directory at another address, then remove this one: flotilla store remove", "dir", n.dir.Path())
	}
}

// openEngine opens the engine that the config names.
func (n *Node) openEngine() (engine.Engine, error) {
	fs, dir, c := n.host.FS, n.dir.engine(), &n.config.Storage
	switch c.Engine {
	case Badger:
		if fs != nil {
			return nil, errors.New("engine badger runs only on the real file system: choose pebble")
		}
		return badgerdb.Open(dir, badgerdb.Options{
			Logger: n.log, MemtableBytes: int64(c.MemtableSize), CacheBytes: int64(c.CacheSize), OnFatal: n.fail,
			ScrubBytesPerSec: int64(c.ScrubBytes),
		})
	case Pebble:
		return pebbledb.Open(dir, pebbledb.Options{
			Logger: n.log, MemtableBytes: int64(c.MemtableSize), CacheBytes: int64(c.CacheSize) + n.memory.loan, OnFatal: n.fail,
			OpenFiles: pebbleFiles(), FS: fs, CacheWithheld: n.cacheWithheld,
		})
	}
	return nil, errors.Errorf("engine %q is not known", c.Engine)
}

// damagedRanges returns the function that lists an engine's known damage, or nil. pebble keeps no
// such list, because it verifies every block that it reads.
func damagedRanges(e engine.Engine) func() []engine.Range {
	if b, ok := e.(*badgerdb.Engine); ok {
		return b.DamagedRanges
	}
	return nil
}

// pebbleFiles returns how many files pebble may keep open: the quarter of the process's
// descriptors that connections never take.
func pebbleFiles() int { return cmp.Or(network.FileLimit(), math.MaxInt32) / 4 }

// engineLimits returns an engine's limits for one batch, with memtables of that size.
func engineLimits(name string, memtable int64) engine.Limits {
	if name == Badger {
		return badgerdb.Options{MemtableBytes: memtable}.Limits()
	}
	return pebbledb.Options{MemtableBytes: memtable}.Limits()
}
