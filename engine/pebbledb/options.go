package pebbledb

import (
	"log/slog"
	"math"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/flotillakv/flotilla/engine"
)

// Options of an engine; the zero value gives the defaults.
type Options struct {
	// Logger gets pebble's own messages, at debug level and without keys.
	Logger *slog.Logger

	// MemtableBytes is the size of four memtables, each of which is written as a table when
	// it is full; 0 is 64 MiB. Writers are stopped when twelve are in memory.
	MemtableBytes int64

	// CacheBytes is for table blocks; 0 is 32 MiB.
	CacheBytes int64

	// CacheWithheld returns how much of CacheBytes is needed elsewhere at present. Each call of
	// Debt asks it, and resizes the cache. It may be nil.
	CacheWithheld func() int64

	// ApartBytes is the minimum size of a value that is stored in a value file, where most
	// compactions do not rewrite it; 0 is 1 KiB. Scans read such values one by one, which
	// is expensive for short ones.
	ApartBytes int

	// OpenFiles is how many files stay open, from 1,000 to 16,384. Every flush leaves a value file,
	// and a scan visits all of them in turn, so the least is too few from 15 GB on.
	OpenFiles int

	// ReadOnly opens an existing engine for reading. A failed read does not fail the engine.
	ReadOnly bool

	// OnFatal is called once, with the first storage failure, wherever it was noticed: in
	// the background, by a write or by a read. The engine rejects everything from then on.
	OnFatal func(error)

	// FS is where the files are; nil is the file system.
	FS vfs.FS
}

const (
	defaultMemtableBytes = 64 << 20
	minMemtableBytes     = 256 << 10
	defaultCacheBytes    = 32 << 20
	defaultApartBytes    = 1 << 10

	// formatVersion is the format of new directories, and older ones are upgraded to it. A
	// newer pebble may write a newer one; that is a decision, not a side effect.
	formatVersion = pebble.FormatValueSeparation
)

// memtableSize returns the size of one memtable. A row costs half as much to insert in
// one of 16 MiB as in one of 64 MiB, which the processor's caches do not hold.
func (o Options) memtableSize() int64 { return max(o.MemtableBytes/4, minMemtableBytes) }

// limits are close to badgerdb's, so that a change of engines brings no new limits.
var limits = engine.Limits{BatchBytes: 16 << 20, BatchOps: 32 << 10, KeyBytes: 16 << 10, CanIngest: true, CanDiscard: true}

// Limits returns the batch limits of an engine with these options.
func (o Options) Limits() engine.Limits { return limits }

func (o Options) withDefaults() Options {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.MemtableBytes == 0 {
		o.MemtableBytes = defaultMemtableBytes
	}
	if o.CacheBytes == 0 {
		o.CacheBytes = defaultCacheBytes
	}
	if o.CacheWithheld == nil {
		o.CacheWithheld = func() int64 { return 0 }
	}
	if o.ApartBytes == 0 {
		o.ApartBytes = defaultApartBytes
	}
	if o.FS == nil {
		o.FS = vfs.Default
	}
	return o
}

// pebble returns pebble's options. The caller releases the cache.
func (o Options) pebble(e *Engine) *pebble.Options {
	p := &pebble.Options{
		FS:                          files{o.FS, e},
		ReadOnly:                    o.ReadOnly,
		DisableWAL:                  true,
		Cache:                       pebble.NewCache(o.CacheBytes + usualMemtables*o.memtableSize()),
		MaxOpenFiles:                min(max(o.OpenFiles, leastOpenFiles), mostOpenFiles),
		MemTableSize:                uint64(o.memtableSize()),
		MemTableStopWritesThreshold: memtableStop,
		L0CompactionThreshold:       2 * level0Compact, // pebble counts each layer twice
		L0StopWritesThreshold:       math.MaxInt32,     // awaitLevel0 stops writers instead
		LBaseMaxBytes:               baseLevelSize / o.shrink(),
		TargetByteDeletionRate:      deletionRate,
		FormatMajorVersion:          formatVersion,
		CompactionConcurrencyRange:  e.compactionSlots,
		Logger:                      &logger{log: o.Logger, engine: e},
		EventListener:               e.events(),
	}
	p.ApplyCompressionSettings(compression)
	for i := range p.Levels {
		p.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
	}
	for i := range p.TargetFileSizes {
		p.TargetFileSizes[i] = tableSize / o.shrink()
	}
	p.Experimental.ValueSeparationPolicy = e.apart
	return p
}

// tableSize is the size of tables on all levels, and baseLevelSize that of the level
// which level 0 is compacted into. Both count the separated values, which compactions
// do not touch: rows with values of 1 KiB take a hundredth of that in a table. Smaller
// tables cost more than the rows in them, and a smaller level is one more that every
// row passes.
const (
	tableSize     = 64 << 20
	baseLevelSize = 512 << 20
)

// shrink returns by how much tables and levels are smaller than usual. With the smallest memtables,
// which suit only little data, the tree still gets several levels of many tables.
func (o Options) shrink() int64 {
	if o.memtableSize() == minMemtableBytes {
		return tableSize / minMemtableBytes
	}
	return 1
}

const (
	leastOpenFiles = 1000     // pebble's default
	mostOpenFiles  = 16 << 10 // bounds the memory for their readers
)

// deletionRate is how many bytes of obsolete files pebble removes a second, unless they pile up or
// the disk is low. A file system that discards freed blocks holds up every sync while it does.
const deletionRate = 128 << 20
