package pebbledb

import (
	"io"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

// files is the file system for pebble. Pebble writes and reads its tables block by
// block, and the system calls for that were a third of a busy store's time; here they
// move bufferBytes at a time.
type files struct { // pebble compares it
	vfs.FS
	engine *Engine
}

const bufferBytes = 256 << 10

var buffers = sync.Pool{New: func() any { return new([bufferBytes]byte) }}

// Unwrap implements vfs.FS.
func (f files) Unwrap() vfs.FS { return f.FS }

// Create implements vfs.FS.
func (f files) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	isTable, isValues := strings.HasSuffix(name, ".sst"), strings.HasSuffix(name, valueFileSuffix)
	if category == compactionOutput {
		if err := f.admitOutput(isValues); err != nil {
			return nil, err
		}
	}
	file, err := f.FS.Create(name, category)
	if err != nil {
		return nil, err
	}
	if !isTable && !isValues {
		return file, nil
	}
	w := &written{File: file, buf: buffers.Get().(*[bufferBytes]byte)}
	if isValues {
		w.engine = f.engine
	}
	switch category {
	case "pebble-memtable-flush":
		w.brake = &f.engine.flushBrake
	case compactionOutput:
		w.brake, w.room = &f.engine.compactionBrake, &f.engine.room
	case "pebble-blob-file-rewrite":
		w.brake = &f.engine.compactionBrake
	}
	return w, nil
}

const compactionOutput = "pebble-compaction"

// admitOutput returns an error that cancels a compaction if it must not start a file. A value file
// cannot be cancelled later (written.check), so all of it must fit.
func (f files) admitOutput(isValues bool) error {
	if isValues {
		return f.engine.room.admit(tableSize)
	}
	if err := f.engine.room.await(f.engine.life); err != nil {
		select {
		case <-f.engine.failed:
			select {} // pebble would start the compaction again for ever
		default:
			return err
		}
	}
	return nil
}

// Open implements vfs.FS.
func (f files) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	open := f.FS.Open
	if strings.HasSuffix(name, valueFileSuffix) {
		open = f.openValues
	}
	file, err := open(name, options...)
	if err != nil || len(options) != 1 || options[0] != vfs.SequentialReadsOption {
		return file, err
	}
	return &readAhead{File: file, buf: buffers.Get().(*[bufferBytes]byte)}, nil
}

// written is a table that is being written, from its start to its end.
type written struct {
	vfs.File
	buf *[bufferBytes]byte
	n   int // bytes in buf

	brake *engine.Brake // nil: a caller waits for this file
	duty  engine.Duty
	room  *room // nil unless a compaction writes this file

	// engine is set for a value file, and nil for a table. A write error fails this engine
	// and must not reach pebble, which would abort the file twice and panic.
	engine *Engine
}

// check returns err. For a value file, an error fails the engine and blocks permanently instead.
func (w *written) check(err error) error {
	if err != nil && w.engine != nil {
		_ = w.engine.fail(errors.Wrap(err, "write long values"))
		select {}
	}
	return err
}

// longestRest leaves a flush or compaction a fifth of a processor under the full brake. With a
// tenth, compactions lagged and caught up in bursts.
const longestRest = 4

// Write implements vfs.File.
func (w *written) Write(p []byte) (int, error) {
	if w.brake != nil {
		w.duty.Step(longestRest * w.brake.Force())
	}
	total := len(p)
	for len(p) > 0 {
		n := copy(w.buf[w.n:], p)
		w.n, p = w.n+n, p[n:]
		if w.n == len(w.buf) {
			if err := w.flush(); err != nil {
				return 0, err
			}
		}
	}
	return total, nil
}

func (w *written) flush() error {
	if w.n == 0 {
		return nil
	}
	n := w.n
	w.n = 0
	if w.room != nil {
		if w.engine == nil {
			if err := w.room.admit(int64(n)); err != nil {
				return err
			}
		}
		w.room.taken.Add(int64(n))
	}
	_, err := w.File.Write(w.buf[:n])
	return w.check(err)
}

// Sync implements vfs.File.
func (w *written) Sync() error {
	if err := w.flush(); err != nil {
		return err
	}
	return w.check(w.File.Sync())
}

// SyncData implements vfs.File.
func (w *written) SyncData() error {
	if err := w.flush(); err != nil {
		return err
	}
	return w.check(w.File.SyncData())
}

// Stat implements vfs.File.
func (w *written) Stat() (vfs.FileInfo, error) {
	if err := w.flush(); err != nil {
		return nil, err
	}
	return w.File.Stat()
}

// Close implements vfs.File.
func (w *written) Close() error {
	err := w.flush()
	buffers.Put(w.buf)
	w.buf = nil
	if closeErr := w.File.Close(); err == nil {
		err = closeErr
	}
	return w.check(err)
}

// readAhead is a table that one compaction or scan reads from its start to its end.
type readAhead struct {
	vfs.File
	buf   *[bufferBytes]byte
	start int64 // file offset of buf
	n     int
}

// ReadAt implements vfs.File.
func (r *readAhead) ReadAt(p []byte, offset int64) (int, error) {
	if len(p) > len(r.buf) {
		return r.File.ReadAt(p, offset)
	}
	if offset < r.start || offset+int64(len(p)) > r.start+int64(r.n) {
		n, err := r.File.ReadAt(r.buf[:], offset)
		if err != nil && err != io.EOF {
			r.n = 0
			return 0, err
		}
		r.start, r.n = offset, n
	}
	n := copy(p, r.buf[offset-r.start:r.n])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// Close implements vfs.File.
func (r *readAhead) Close() error {
	buffers.Put(r.buf)
	r.buf = nil
	return r.File.Close()
}
