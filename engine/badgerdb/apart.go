package badgerdb

import (
	"os"
	"path/filepath"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine/badgerdb/blob"
	"github.com/flotillakv/flotilla/internal/atomicfile"
)

// Values of at least apartBytes are separated: they are stored in value files, and the
// tables point to them, so compactions do not rewrite them. Shorter values are cheaper
// to read and to drop in the tables.
const apartBytes = 1 << 10

// apartFile marks a directory whose tables may point to value files. Directories of the
// first release never get it, so that release can still open them. It rejects a
// directory with this file as another engine's.
const apartFile = "marker.newer-release"

// keepsApart reports whether values may be separated in dir. A new directory is marked for it.
func keepsApart(dir string, readOnly bool) (bool, error) {
	marker := filepath.Join(dir, apartFile)
	if _, err := os.Stat(marker); err == nil || !os.IsNotExist(err) {
		return err == nil, errors.Wrap(err, "read the engine's directory")
	}
	if _, err := os.Stat(filepath.Join(dir, manifestFile)); readOnly || err == nil || !os.IsNotExist(err) {
		return false, errors.Wrap(err, "read the engine's directory")
	}
	if err := os.WriteFile(marker, nil, 0o600); err != nil {
		return false, errors.Wrap(err, "mark the engine's directory")
	}
	return true, errors.Wrap(atomicfile.SyncDir(dir), "mark the engine's directory")
}

// putApart writes a value to the value files, in its envelope.
func (w *writer) putApart(key, value []byte) error {
	return w.moveApart(key, func(buf []byte) []byte { return appendEnvelope(buf, kindWhole, key, value) })
}

// moveApart puts a pointer to the bytes that encode appends to a value file.
func (w *writer) moveApart(key []byte, encode func([]byte) []byte) error {
	e := w.engine
	at, err := e.blobs.Stage(encode)
	if err != nil {
		return refusalOf(e.dir, err)
	}
	e.collector.usage.set(key, at)
	w.apart += int64(at.Bytes)
	w.pointer = at.Append(w.pointer[:0])
	return w.set(key, w.take(func(buf []byte) []byte { return appendEnvelope(buf, kindApart, key, w.pointer) }))
}

// commitApart makes the transaction's separated values readable. It also syncs the
// value files if Badger may be about to flush the memtable.
func (w *writer) commitApart() error {
	e := w.engine
	if e.blobs == nil {
		return nil
	}
	if err := e.blobs.Write(); err != nil {
		return refusalOf(e.dir, err)
	}
	return e.syncBeforeTable()
}

// syncBeforeTable syncs the value files if Badger may be about to write the memtable as a table.
// REQUIRES: writing is held.
func (e *Engine) syncBeforeTable() error {
	if !e.memtable.mayBeFull() {
		return nil
	}
	return e.syncApart()
}

// syncApart makes all separated values durable. REQUIRES: writing is held.
func (e *Engine) syncApart() error {
	if e.blobs == nil {
		return nil
	}
	if err := e.blobs.Sync(); err != nil {
		return refusalOf(e.dir, err)
	}
	e.memtable.synced = true
	return nil
}

// readApart returns the stored value that a pointer leads to.
func (e *Engine) readApart(key, pointer []byte) ([]byte, error) {
	at, err := parseApart(key, pointer)
	if err == nil && e.blobs == nil {
		err = corrupt(key, "a row points to a value file, but the directory uses none")
	}
	if err != nil {
		return nil, err
	}
	stored, err := e.blobs.Read(at)
	if errors.Is(err, blob.ErrMissing) {
		return nil, corrupt(key, "a value is missing: "+err.Error())
	}
	return stored, err
}

func parseApart(key, pointer []byte) (blob.Pointer, error) {
	at, ok := blob.ParsePointer(pointer)
	if !ok || at.Bytes < envelopeBytes {
		return at, corrupt(key, "a value pointer is invalid")
	}
	return at, nil
}

// openApart opens the value files, if the directory may have some.
func (e *Engine) openApart() error {
	apart, err := keepsApart(e.dir, e.opts.ReadOnly)
	if err != nil || !apart {
		return err
	}
	if e.blobs, err = blob.Open(e.opts.values, e.dir, 2*e.opts.MemtableBytes); err != nil {
		return err
	}
	e.collector.usage.begin(e.blobs.Bytes() == 0)
	return nil
}

// liesApart reports whether a value goes to the value files.
func (e *Engine) liesApart(value []byte) bool { return e.blobs != nil && len(value) >= apartBytes }

// tableBytes returns the maximum size of a value in a table, without its envelope.
func (e *Engine) tableBytes(value []byte) int {
	if e.liesApart(value) {
		return blob.PointerBytes
	}
	return len(value)
}
