package blob

import (
	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// remove deletes a file, and pauses between the steps in which it frees the blocks. The name goes
// first, so a process that is killed leaves no part of the file.
func remove(fs vfs.FS, path string, pause func()) error {
	f, err := fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return fs.Remove(path)
	}
	defer f.Close() // nothing was written
	if err := fs.Remove(path); err != nil {
		return err
	}
	shrink(f, pause)
	return nil
}

// shrinkBytes are freed at a time.
const shrinkBytes = 4 << 20

// shrink frees the blocks of a removed file step by step. A file system that discards freed blocks
// holds up every sync while it does, the Raft log's too. A file that has another name stays whole.
// After an error, closing the file frees the rest.
func shrink(f vfs.File, pause func()) {
	var info unix.Stat_t
	if f.Fd() == vfs.InvalidFd || unix.Fstat(int(f.Fd()), &info) != nil || info.Nlink > 0 {
		return
	}
	for size := info.Size - shrinkBytes; size > 0 && unix.Ftruncate(int(f.Fd()), size) == nil; size -= shrinkBytes {
		pause()
	}
}
