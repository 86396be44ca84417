package engine

import "context"

// Engine is one store's data. All methods may be called from any goroutine;
// writes are serialised inside.
type Engine interface {
	// Write applies the batch atomically. When it returns, the batch is visible
	// to every Snapshot taken afterwards, and seq is its sequence number: greater
	// than that of any earlier batch, also over restarts. It is not durable yet.
	// The engine keeps neither the batch nor its slices.
	//
	// ErrBatchTooLarge leaves the engine untouched and usable; any other error is
	// a storage failure and final.
	Write(b *Batch) (seq uint64, err error)

	// Snapshot returns a view of all batches whose Write has returned. It must be closed.
	// If the engine is closed or has failed, all reads of the view return that error
	// (Broken).
	Snapshot() Snapshot

	// LastSeq returns the sequence number of the last batch that is visible; 0 for an empty engine.
	LastSeq() uint64

	// DurableSeq returns the sequence number up to which all batches survive a power cut.
	// It never decreases.
	DurableSeq() uint64

	// Flush makes all batches written before the call durable, or fails.
	Flush(ctx context.Context) error

	// DeleteRange removes the keys in [from, to) of one column family; an empty to
	// is the end of the family. It is not atomic: a crash may leave any part of the
	// range, and repeating the call is harmless. Concurrent snapshots are not
	// disturbed. It ends at a sequence number that DurableSeq later covers.
	DeleteRange(cf CF, from, to []byte) (seq uint64, err error)

	// IngestRange replaces the contents of [from, to) of a family with new rows, which it
	// writes as tables instead of batches; an empty to is the end of the family. next yields the
	// rows in ascending order, then io.EOF; its slices are valid until it is called again. Any
	// other error of next ends the ingestion and changes nothing. No other caller may write in
	// the range meanwhile. Concurrent snapshots are not disturbed.
	//
	// It may be interrupted anywhere and repeated. Its effect never becomes durable before
	// earlier batches, and it ends at a sequence number that DurableSeq covers later.
	// Without Limits.CanIngest, it returns errors.ErrUnsupported.
	IngestRange(ctx context.Context, cf CF, from, to []byte,
		next func() (key, value []byte, err error)) (seq uint64, err error)

	// DiscardRange removes the rows in [from, to) of a family without reading them; an
	// empty to is the end of the family. The removal is durable at once, possibly before
	// earlier batches, and affects open snapshots. Use it only for rows that are no longer
	// needed. Without Limits.CanDiscard, it returns errors.ErrUnsupported.
	DiscardRange(cf CF, from, to []byte) error

	// Compact gives back the space of the rows that were deleted before the call and that no
	// open snapshot shows, also of those that are still in memtables, and returns when that is
	// done. It never fills the disk: a compaction whose output does not fit is not started, or is
	// given up in time. If that left work undone, it returns a *NoRoom, and the engine stays usable.
	// An engine without files returns errors.ErrUnsupported.
	Compact(ctx context.Context) error

	// Limits returns the limits of one batch, and what the engine can do with ranges.
	Limits() Limits

	// Stats returns figures for metrics. It is cheap.
	Stats() Stats

	// Debt returns how near Write is to waiting for a flush or a compaction: 0 is far away,
	// and at 1 the next Write may wait. It may take a while on a failing disk. While it is
	// called several times a second, background work yields to writers (Brake).
	Debt() float64

	// Close flushes if it can and releases the files. Snapshots must be closed before:
	// while one is open, Close returns ErrSnapshotsOpen and the engine stays as it was.
	Close() error
}

// Limits of an engine. A batch at or under all of the sizes is never ErrBatchTooLarge.
type Limits struct {
	BatchBytes int // sum of key and value lengths
	BatchOps   int
	KeyBytes   int // length of a single key

	CanIngest  bool // IngestRange is supported
	CanDiscard bool // DiscardRange is supported
}

// Stats of an engine since it was opened.
type Stats struct {
	Writes       uint64 // batches
	WrittenBytes uint64 // key and value bytes of all batches
	DiskBytes    uint64 // current size of the files
	Flushes      uint64 // times DurableSeq moved

	Compactions uint64
	Stalls      uint64 // times writing had to wait for a compaction
	CacheHits   uint64 // of blocks or indexes, whatever the engine caches
	CacheMisses uint64

	// MemtableBytes is the memory for unflushed writes, and CacheBytes that for cached
	// blocks. Mapped files are not the process's own memory and are not counted.
	MemtableBytes uint64
	CacheBytes    uint64
}

// Snapshot is an immutable view. It may be read from several goroutines; an
// Iterator may not.
type Snapshot interface {
	// Get returns the value; found is false when the key is absent. An empty
	// value is a value. The caller owns the returned slice.
	Get(cf CF, key []byte) (value []byte, found bool, err error)

	// Iterator scans one column family. It must be closed before the snapshot.
	Iterator(cf CF, o IterOptions) Iterator

	Close()
}

// IterOptions bound an iteration.
type IterOptions struct {
	Lower   []byte // inclusive; empty is the start of the family
	Upper   []byte // exclusive; empty is the end of the family
	Reverse bool   // from Upper down to Lower
	KeyOnly bool   // Value is not asked for
	Verify  bool   // Close reports damage that may hide rows within the bounds; see Verify

	// Stop, if not nil, is called at the first step and every few hundred steps; its error
	// ends the iteration. A step is a returned row or, if the engine exposes it, a deleted
	// one.
	Stop func() error
}

// Iterator yields keys in order (descending when Reverse). A new iterator is
// not positioned: call First or Seek.
//
//	for ok := it.First(); ok; ok = it.Next() { ... }
//	if err := it.Err(); err != nil { ... }
type Iterator interface {
	First() bool
	// Seek goes to the first key at or after key in the direction of the
	// iteration (with Reverse: the last key at or before it), within the bounds.
	Seek(key []byte) bool
	Next() bool
	// Key and Value are valid until the next call of First, Seek, Next or Close.
	Key() []byte
	Value() ([]byte, error)
	// ValueLen returns the length of the value, without reading a value file.
	ValueLen() (int, error)
	// SetBounds replaces IterOptions.Lower and Upper by copies of its arguments, and leaves the
	// iterator unpositioned. A seek steps over deleted rows until it finds a live one or reaches
	// a bound, so a reader of single keys needs narrow bounds for each. Setting them costs less
	// than a new iterator.
	SetBounds(lower, upper []byte)
	// Err returns the failure that ended the iteration, nil at a clean end.
	Err() error
	Close() error
}
