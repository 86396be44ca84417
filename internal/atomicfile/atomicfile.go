// Package atomicfile replaces files atomically and durably.
//
// The new content goes to a temporary file in the same directory, which is synced and then renamed.
// A reader therefore sees all of the old content or all of the new, also after a crash. Last, the
// directory is synced, because a power cut could otherwise undo the rename.
//
// A symbolic link is replaced like a file. A caller that wants to keep the link resolves it first.
package atomicfile

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// private is the mode of the files of CreateTemp.
const private fs.FileMode = 0o600

// fsync is a variable so that tests can observe it, and make it fail.
var fsync = (*os.File).Sync

// Write creates or replaces a file as Replace does. The umask does not restrict the permissions
// that mode gives to the group and to others.
func Write(path string, data []byte, mode fs.FileMode) error {
	temp, err := CreateTemp(path)
	if err != nil {
		return err
	}

	return Replace(path, temp, func(w io.Writer) error {
		if mode != private { // some file systems reject every change of mode
			if err := temp.Chmod(mode); err != nil {
				return err
			}
		}
		_, err := w.Write(data)
		return err
	})
}

// CreateTemp creates the temporary file for Replace, as PATH.*.partial. Only its owner can read it.
func CreateTemp(path string) (*os.File, error) {
	return os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.partial")
}

// Replace lets write fill temp, closes it, and renames it to path. If one of these steps fails, it
// removes temp and leaves path as it was.
//
// Users may keep their files anywhere, so Replace accepts a directory that cannot be synced: one on
// a network file system, or one that they may write to but not read.
func Replace(path string, temp *os.File, write func(io.Writer) error) error {
	if err := fillAndRename(path, temp, write); err != nil {
		return err
	}

	err := SyncDir(filepath.Dir(path))
	if SyncUnsupported(err) || errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}

// WriteVia creates or replaces a file of a server, and fails if the directory cannot be synced. The
// umask applies to mode. The temporary file has the fixed name tempPath, so that crashes leave at
// most one. Calls with the same tempPath must not overlap.
func WriteVia(path, tempPath string, data []byte, mode fs.FileMode) error {
	temp, err := os.OpenFile(tempPath, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, mode)
	if err != nil {
		return err
	}

	err = fillAndRename(path, temp, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
	if err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

func fillAndRename(path string, temp *os.File, write func(io.Writer) error) error {
	err := write(temp)
	if err == nil {
		err = fsync(temp)
	}

	// Windows cannot rename or remove a file that is open.
	err = cmp.Or(err, temp.Close())
	if err == nil {
		err = os.Rename(temp.Name(), path)
	}

	if err != nil {
		_ = os.Remove(temp.Name()) // err says more
	}
	return err
}

// SyncDir makes the names in a directory durable. It does nothing on Windows, whose file system
// does that by itself.
func SyncDir(path string) error {
	if runtime.GOOS == "windows" {
		return nil
	}

	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return cmp.Or(fsync(dir), dir.Close())
}

// SyncUnsupported reports whether SyncDir failed because the file system does not sync directories.
func SyncUnsupported(err error) bool {
	return errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported)
}
