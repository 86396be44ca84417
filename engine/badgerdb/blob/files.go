package blob

import (
	"fmt"
	"io"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"
)

// Suffix is the extension of the file names.
const Suffix = ".blob"

// ErrMissing reports that the bytes at a pointer do not exist.
var ErrMissing = errors.New("the file, or this part of it, is missing")

// Files are the files of one directory. Make them with Open.
type Files struct {
	fs       vfs.FS
	dir      string
	fullSize int64

	mu    sync.RWMutex
	files map[uint32]*file // open; written under mu

	// The remaining fields belong to the appending goroutine.
	last     uint32 // number of the newest file
	current  *file  // nil: the next Write makes one
	staged   []byte
	unsynced []*file
	unnamed  bool // a name may not be durable
}

type file struct {
	vfs.File
	bytes int64 // written under Files.mu
}

// Open opens the files in dir. A file that has reached fullSize is followed by another one.
func Open(fs vfs.FS, dir string, fullSize int64) (*Files, error) {
	f := &Files{fs: fs, dir: dir, fullSize: fullSize, files: map[uint32]*file{}}
	names, err := fs.List(dir)
	if err != nil {
		return nil, errors.Wrap(err, "list value files")
	}
	for _, name := range names {
		var number uint32
		if _, err := fmt.Sscanf(name, "%d"+Suffix, &number); err != nil || name != fileName(number) {
			continue
		}
		if err := f.add(number); err != nil {
			_ = f.Close()
			return nil, err
		}
	}
	return f, nil
}

func fileName(number uint32) string { return fmt.Sprintf("%06d%s", number, Suffix) }

func (f *Files) add(number uint32) error {
	opened, err := f.fs.Open(f.path(number))
	if err != nil {
		return errors.Wrap(err, "open a value file")
	}
	info, err := opened.Stat()
	if err != nil {
		_ = opened.Close()
		return errors.Wrap(err, "open a value file")
	}
	f.files[number], f.last = &file{opened, info.Size()}, max(f.last, number)
	return nil
}

func (f *Files) path(number uint32) string { return f.fs.PathJoin(f.dir, fileName(number)) }

// Stage has encode append bytes to a buffer, and returns where they will be after the next
// Write.
func (f *Files) Stage(encode func(buf []byte) []byte) (Pointer, error) {
	if f.current == nil || f.current.bytes >= f.fullSize && len(f.staged) == 0 {
		if err := f.create(); err != nil {
			return Pointer{}, err
		}
	}
	start := len(f.staged)
	f.staged = encode(f.staged)
	return Pointer{File: f.last, Offset: uint32(f.current.bytes) + uint32(start), Bytes: uint32(len(f.staged) - start)}, nil
}

// bytesPerSync is after how many bytes the operating system is asked to begin writing,
// so that Sync finds little to do.
const bytesPerSync = 1 << 20

// create begins a new file.
func (f *Files) create() error {
	if f.last == 1<<32-1 {
		return errors.New("value file numbers are exhausted")
	}
	made, err := f.fs.Create(f.path(f.last+1), vfs.WriteCategoryUnspecified)
	if err != nil {
		return errors.Wrap(err, "make a value file")
	}
	f.last++
	f.current = &file{File: vfs.NewSyncingFile(made, vfs.SyncingFileOptions{BytesPerSync: bytesPerSync, NoSyncOnClose: true})}
	f.unsynced, f.unnamed = append(f.unsynced, f.current), true
	f.mu.Lock()
	defer f.mu.Unlock()
	f.files[f.last] = f.current
	return nil
}

// keepBytes bounds the memory that is kept for the next batch.
const keepBytes = 1 << 20

// Write writes the staged bytes, which become readable but not durable. After an error
// nothing may be staged any more.
func (f *Files) Write() error {
	if len(f.staged) == 0 {
		return nil
	}
	if _, err := f.current.Write(f.staged); err != nil {
		return errors.Wrap(err, "write values")
	}
	if len(f.unsynced) == 0 {
		f.unsynced = append(f.unsynced, f.current)
	}
	f.mu.Lock()
	f.current.bytes += int64(len(f.staged))
	f.mu.Unlock()
	if f.staged = f.staged[:0]; cap(f.staged) > keepBytes {
		f.staged = nil
	}
	return nil
}

// Sync makes everything durable that was written.
func (f *Files) Sync() error {
	for _, written := range f.unsynced {
		if err := written.Sync(); err != nil {
			return errors.Wrap(err, "sync values")
		}
	}
	f.unsynced = f.unsynced[:0]
	if !f.unnamed {
		return nil
	}
	dir, err := f.fs.OpenDir(f.dir)
	if err == nil {
		err = dir.Sync()
		if closeErr := dir.Close(); err == nil {
			err = closeErr
		}
	}
	f.unnamed = err != nil
	return errors.Wrap(err, "sync the names of value files")
}

// Read returns the bytes at p, which the caller owns.
func (f *Files) Read(p Pointer) ([]byte, error) {
	f.mu.RLock()
	found := f.files[p.File]
	missing := found == nil || int64(p.Offset)+int64(p.Bytes) > found.bytes
	f.mu.RUnlock()
	if missing {
		return nil, ErrMissing
	}
	value := make([]byte, p.Bytes)
	_, err := found.ReadAt(value, int64(p.Offset))
	if err == io.EOF {
		return nil, ErrMissing
	}
	return value, errors.Wrap(err, "read a value")
}

// Full returns the sizes of the files that are no longer appended to.
func (f *Files) Full() map[uint32]int64 {
	f.mu.RLock()
	defer f.mu.RUnlock()
	full := map[uint32]int64{}
	for number, file := range f.files {
		full[number] = file.bytes
	}
	delete(full, f.newest())
	return full
}

// newest returns the number of the newest file. That file is never removed, so that no
// number is reused.
// REQUIRES: mu is held.
func (f *Files) newest() (newest uint32) {
	for number := range f.files {
		newest = max(newest, number)
	}
	return newest
}

// Newest returns the number and the size of the file that Full leaves out.
func (f *Files) Newest() (number uint32, bytes int64) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	number = f.newest()
	if file := f.files[number]; file != nil {
		bytes = file.bytes
	}
	return number, bytes
}

// Seal begins a new file, so that all existing ones are full. Nothing may be staged.
func (f *Files) Seal() error {
	if err := f.create(); err != nil {
		return err
	}
	return f.Sync() // before the previous file may go, or its number could be used again
}

// Bytes returns the total size of the files.
func (f *Files) Bytes() (sum int64) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	for _, file := range f.files {
		sum += file.bytes
	}
	return sum
}

// Remove deletes files that are no longer referenced. It calls pause between its steps.
func (f *Files) Remove(numbers []uint32, pause func()) error {
	for _, number := range numbers {
		f.mu.Lock()
		removed := f.files[number]
		delete(f.files, number)
		f.mu.Unlock()
		if removed == nil {
			continue
		}
		if err := removed.Close(); err != nil {
			return errors.Wrap(err, "close a value file")
		}
		if err := remove(f.fs, f.path(number), pause); err != nil {
			return errors.Wrap(err, "remove a value file")
		}
	}
	return nil
}

// Close releases the files. Unsynced data may not be durable.
func (f *Files) Close() (err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, file := range f.files {
		if closeErr := file.Close(); err == nil {
			err = closeErr
		}
	}
	f.files, f.current = nil, nil
	return errors.Wrap(err, "close value files")
}
