package pebbledb

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

// ingestDir is where tables are made, below the engine's own directory. The next start
// removes the leftovers of a crash.
const ingestDir = "ingest"

// defaultTableBytes is about how large a table becomes. Several of them can be
// compacted side by side.
const defaultTableBytes = 32 << 20

// IngestRange implements engine.Engine.
//
// Each table begins with a range tombstone for its part of the range, unless the range
// is empty: it covers the engine's old rows, but not the rows of its own table. So the
// replacement is atomic, and snapshots keep the old rows, which excising the range
// would take from them.
//
// Pebble makes ingested tables durable at once. All earlier batches are flushed first,
// with writers blocked, because the engine must recover a prefix; most of that is done
// before writers are blocked.
func (e *Engine) IngestRange(ctx context.Context, cf engine.CF, from, to []byte,
	next func() (key, value []byte, err error),
) (uint64, error) {
	if !cf.Valid() {
		return 0, engine.ErrUnknownCF
	}
	if e.opts.ReadOnly {
		return 0, engine.ErrReadOnly
	}
	lower, upper := bounds(cf, from, to)
	occupied, err := e.occupied(lower, upper)
	if err != nil {
		return 0, err
	}
	t := &tables{engine: e, lower: lower, upper: upper, clears: occupied, prefix: fmt.Sprintf("%d", e.ingests.Add(1))}
	defer t.remove()
	if err := t.write(cf, next); err != nil {
		return 0, err
	}
	if len(t.paths) == 0 {
		return e.last.Load(), e.refusal()
	}
	if err := e.Flush(ctx); err != nil {
		return 0, err
	}
	if occupied {
		defer e.deletions.addRange(cf, from, to)
	}
	return e.ingest(ctx, t.paths)
}

// occupied reports whether there is anything between two stored keys.
func (e *Engine) occupied(lower, upper []byte) (bool, error) {
	e.inUse.RLock()
	defer e.inUse.RUnlock()
	if err := e.refusal(); err != nil {
		return false, err
	}
	it, err := e.db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return false, e.fail(errors.Wrap(err, "read a range"))
	}
	found := it.First()
	if err := it.Close(); err != nil {
		return false, e.fail(errors.Wrap(err, "read a range"))
	}
	return found, nil
}

// ingest makes tables part of the database, after all earlier writes.
func (e *Engine) ingest(ctx context.Context, paths []string) (uint64, error) {
	e.writing.Lock()
	defer e.writing.Unlock()
	if err := e.refusal(); err != nil {
		return 0, err
	}
	if e.DurableSeq() != e.last.Load() {
		if err := e.flush(ctx); err != nil {
			return 0, err
		}
	}
	// Pebble may return the error of an ended context, which is no failure of storage.
	if err := e.db.Ingest(context.WithoutCancel(ctx), paths); err != nil {
		return 0, e.fail(errors.Wrap(err, "ingest tables"))
	}
	seq := e.last.Load() + 1
	if err := e.db.Set(seqKey, binary.BigEndian.AppendUint64(nil, seq), pebble.NoSync); err != nil {
		return 0, e.fail(errors.Wrapf(err, "write batch %d", seq))
	}
	e.views.retire()
	e.last.Store(seq)
	return seq, nil
}

// tables are the files of one ingestion. Together they cover [lower, upper).
type tables struct {
	engine       *Engine
	lower, upper []byte
	clears       bool
	prefix       string
	paths        []string

	out   *sstable.Writer
	bytes int
	key   []byte
}

// write makes tables of all rows. Without rows there is one if there is something
// to clear.
func (t *tables) write(cf engine.CF, next func() (key, value []byte, err error)) error {
	for {
		key, value, err := next()
		if err == io.EOF {
			break
		}
		if err != nil {
			_ = t.abandon()
			return err
		}
		t.key = appendKey(t.key[:0], cf, key)
		if bytes.Compare(t.key, t.lower) < 0 || bytes.Compare(t.key, t.upper) >= 0 {
			_ = t.abandon()
			return errors.Errorf("ingest %s: a row outside the range", cf)
		}
		if t.out != nil && t.bytes >= t.engine.tableBytes {
			if err := t.finish(t.key); err != nil {
				return err
			}
		}
		if err := t.begin(); err != nil {
			return err
		}
		if err := t.out.Set(t.key, value); err != nil {
			_ = t.abandon()
			return errors.Wrapf(err, "ingest %s", cf)
		}
		t.bytes += len(t.key) + len(value)
		t.engine.written.Add(uint64(len(key) + len(value)))
	}
	if t.out == nil && !t.clears {
		return nil
	}
	if err := t.begin(); err != nil {
		return err
	}
	return t.finish(t.upper)
}

// begin opens a table, unless one is open.
func (t *tables) begin() error {
	if t.out != nil {
		return nil
	}
	e := t.engine
	name := e.opts.FS.PathJoin(e.ingestDir, fmt.Sprintf("%s-%d.sst", t.prefix, len(t.paths)))
	f, err := e.opts.FS.Create(name, "pebble-ingestion")
	if err != nil {
		return errors.Wrap(err, "create a table")
	}
	t.paths = append(t.paths, name)
	t.out = sstable.NewWriter(objstorageprovider.NewFileWritable(f), e.tableOptions)
	t.bytes = 0
	return nil
}

// finish completes the open table, which clears its range up to end.
func (t *tables) finish(end []byte) (err error) {
	if t.clears {
		if err = t.out.DeleteRange(t.lower, end); err != nil {
			_ = t.abandon()
			return errors.Wrap(err, "write a table")
		}
	}
	err = t.out.Close()
	t.out = nil
	t.lower = bytes.Clone(end)
	return errors.Wrap(err, "write a table")
}

// abandon closes the open table.
func (t *tables) abandon() error {
	if t.out == nil {
		return nil
	}
	err := t.out.Close()
	t.out = nil
	return err
}

// remove deletes the files that pebble has not ingested.
func (t *tables) remove() {
	for _, path := range t.paths {
		_ = t.engine.opts.FS.Remove(path) // pebble has removed it, or the next start will
	}
}

// clearIngests makes the directory of tables ready.
func (e *Engine) clearIngests(dir string) error {
	fs := e.opts.FS
	e.ingestDir = fs.PathJoin(dir, ingestDir)
	if e.opts.ReadOnly {
		return nil
	}
	if err := fs.MkdirAll(e.ingestDir, 0o700); err != nil {
		return errors.Wrap(err, "make the directory of tables")
	}
	left, err := fs.List(e.ingestDir)
	if err != nil {
		return errors.Wrap(err, "read the directory of tables")
	}
	for _, name := range left {
		if err := fs.Remove(fs.PathJoin(e.ingestDir, name)); err != nil {
			return errors.Wrap(err, "remove a leftover table")
		}
	}
	return nil
}
