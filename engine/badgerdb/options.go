package badgerdb

import (
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
)

// Options of an engine; the zero value gives the defaults.
type Options struct {
	// Logger gets Badger's own messages, at debug level and without keys.
	Logger *slog.Logger

	// MemtableBytes bounds the data collected in memory before it is written as a table; 0
	// is 64 MiB, the least is 1 MiB. A batch can be about an eighth of it: 8 MiB needs 64.
	MemtableBytes int64

	// CacheBytes is for table indexes; 0 keeps all of them in memory. Blocks are
	// read through the page cache.
	CacheBytes int64

	// ScrubBytesPerSec limits how fast the tables are verified in the background; 0 is 8 MiB.
	ScrubBytesPerSec int64

	// ReadOnly opens an engine that was closed cleanly, for reading. A failed read does not
	// fail the engine.
	ReadOnly bool

	values   vfs.FS        // for value files and free disk space; set by tests
	interval time.Duration // between two rounds of the reclaimer; likewise

	// OnFatal is called once, with the first storage failure, wherever it was noticed: in
	// the background, by a write or by a read. The engine rejects everything from then on.
	OnFatal func(error)
}

const (
	defaultMemtableBytes = 64 << 20
	minMemtableBytes     = 1 << 20

	// badgerMaxInline is Badger's own ceiling for values inside tables.
	badgerMaxInline = 1 << 20
)

func (o Options) withDefaults() Options {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.MemtableBytes == 0 {
		o.MemtableBytes = defaultMemtableBytes
	}
	if o.ScrubBytesPerSec <= 0 {
		o.ScrubBytesPerSec = defaultScrubBytesPerSec
	}
	if o.values == nil {
		o.values = vfs.Default
	}
	if o.interval == 0 {
		o.interval = time.Second
	}
	o.MemtableBytes = max(o.MemtableBytes, minMemtableBytes)
	return o
}

// memtableParts is the number of Badger memtables that share MemtableBytes when values
// are separated. Each points to many times its size, and is in memory as a whole.
const memtableParts = 4

func (o Options) memtableSize(apart bool) int64 {
	if apart {
		return o.MemtableBytes / memtableParts
	}
	return o.MemtableBytes
}

// tableSize is the size of tables on the level that level 0 is compacted into, and doubles with
// each level below. Tables are small because a compaction can pause only between them. It also
// builds up to 13 at a time, each in memory of twice its size, which Badger keeps for the next ones.
// With very small memtables the whole tree is smaller, so that it keeps its shape.
func (o Options) tableSize() int64 { return min(2<<20, o.MemtableBytes/16) }

// baseLevelSize is the size of the level that level 0 is compacted into.
func (o Options) baseLevelSize() int64 { return min(64<<20, 4*o.MemtableBytes) }

// badger returns Badger's options; doc.go gives the reasons.
func (o Options) badger(dir string, memtableSize int64, l *logger) badger.Options {
	b := badger.DefaultOptions(dir).
		WithLogger(l).
		WithReadOnly(o.ReadOnly).
		WithMemTableSize(memtableSize).
		WithNumMemtables(3).
		WithNumCompactors(2).
		WithIndexCacheSize(o.CacheBytes).
		WithBlockCacheSize(0).
		WithCompression(options.None).
		WithDetectConflicts(false).
		WithMetricsEnabled(false).
		WithNumVersionsToKeep(1).
		WithValueThreshold(min(badgerMaxInline, maxBatchBytes(memtableSize))).
		WithValueLogFileSize(badgerMaxInline).
		WithBaseTableSize(o.tableSize()).
		WithBaseLevelSize(o.baseLevelSize())
	if memtableSize < o.MemtableBytes {
		b.NumLevelZeroTables, b.NumLevelZeroTablesStall = 2*b.NumLevelZeroTables, 2*b.NumLevelZeroTablesStall
	}
	return b
}

// maxBatchBytes returns Badger's limit for one transaction.
func maxBatchBytes(memtableBytes int64) int64 { return memtableBytes * 15 / 100 }
