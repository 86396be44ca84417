package disk

import (
	"io"
	"os"
	"path"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// file is a handle. It lives as long as the process that opened it.
type file struct {
	disk     *Disk
	boot     int
	name     string
	node     *node
	writable bool
	closed   atomic.Bool
	at       int64 // of Read and Write
}

var _ vfs.File = (*file)(nil)

func (f *file) begin(op Op) (verdict, error) {
	if f.closed.Load() {
		return verdict{}, pathError(string(op.Kind), f.name, os.ErrClosed)
	}
	op.Name = f.name
	v, err := f.disk.begin(f.boot, op)
	if err != nil {
		return v, pathError(string(op.Kind), f.name, err)
	}
	return v, nil
}

func (f *file) Read(p []byte) (int, error) {
	n, err := f.ReadAt(p, f.at)
	f.at += int64(n)
	if n > 0 && err == io.EOF {
		err = nil
	}
	return n, err
}

func (f *file) ReadAt(p []byte, at int64) (int, error) {
	v, err := f.begin(Op{Kind: Read, Offset: at, Bytes: len(p)})
	if err != nil {
		return 0, err
	}
	defer f.disk.mu.Unlock()
	if v.err != nil {
		return 0, pathError("read", f.name, v.err)
	}
	if at >= int64(len(f.node.data)) {
		return 0, io.EOF
	}
	n := copy(p, f.node.data[at:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (f *file) Write(p []byte) (int, error) {
	n, err := f.WriteAt(p, f.at)
	f.at += int64(n)
	return n, err
}

func (f *file) WriteAt(p []byte, at int64) (int, error) {
	if !f.writable {
		return 0, pathError("write", f.name, syscall.EBADF)
	}
	v, err := f.begin(Op{Kind: Write, Offset: at, Bytes: len(p)})
	if err != nil {
		return 0, err
	}
	defer f.disk.mu.Unlock()
	if v.err == nil {
		v.err = f.disk.checkRoom(f.node, at+int64(len(p)))
	}
	if v.err != nil {
		p = p[:len(p)/2]
		if f.disk.checkRoom(f.node, at+int64(len(p))) != nil {
			p = nil
		}
	}
	f.node.write(p, at)
	f.disk.writeBackSome(f.node)
	if err := v.outcome(); err != nil {
		return len(p), pathError("write", f.name, err)
	}
	return len(p), nil
}

// checkRoom reports whether a file may become as long as size.
func (d *Disk) checkRoom(n *node, size int64) error {
	more := size - int64(len(n.data))
	if d.Capacity > 0 && more > 0 && d.used()+more > d.Capacity {
		return syscall.ENOSPC
	}
	return nil
}

// writeBackSome writes one dirty page now and then, so that what a crash finds is
// not always the last thing written.
func (d *Disk) writeBackSome(n *node) {
	if d.rand.IntN(8) > 0 {
		return
	}
	if pages := n.dirtyPages(); len(pages) > 0 {
		n.writeBack(pages[d.rand.IntN(len(pages))])
	}
}

func (f *file) Sync() error {
	if f.node.isDir() {
		return f.sync(SyncDir)
	}
	return f.sync(Sync)
}

func (f *file) SyncData() error { return f.Sync() }

func (f *file) sync(kind Kind) error {
	v, err := f.begin(Op{Kind: kind})
	if err != nil {
		return err
	}
	defer f.disk.mu.Unlock()
	switch {
	case v.dark: // Crash decides
	case v.err != nil && kind == Sync:
		f.node.forget()
	case v.err != nil:
	case kind == Sync:
		f.node.sync()
	case kind == SyncDir:
		f.disk.syncDir(f.node)
	}
	if err := v.outcome(); err != nil {
		return pathError(string(kind), f.name, err)
	}
	return nil
}

// SyncTo begins to write and promises nothing.
func (f *file) SyncTo(int64) (fullSync bool, err error) { return false, nil }

func (f *file) Stat() (vfs.FileInfo, error) {
	v, err := f.begin(Op{Kind: Stat})
	if err != nil {
		return nil, err
	}
	defer f.disk.mu.Unlock()
	if v.err != nil {
		return nil, pathError("stat", f.name, v.err)
	}
	return info{name: path.Base(f.name), size: int64(len(f.node.data)), dir: f.node.isDir()}, nil
}

// Close ends the handle. Nothing becomes durable by it.
func (f *file) Close() error {
	f.closed.Store(true)
	return nil
}

func (f *file) Preallocate(int64, int64) error { return nil }
func (f *file) Prefetch(int64, int64) error    { return nil }
func (f *file) Fd() uintptr                    { return vfs.InvalidFd }
