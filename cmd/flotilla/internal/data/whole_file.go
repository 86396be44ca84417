package data

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// writeWhole lets write fill a private file, which replaces path only if write succeeds. A device or a
// named pipe cannot be replaced, so it is written directly.
func writeWhole(path string, write func(io.Writer) error) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		file, err := command.UnlessBlocked(func() (*os.File, error) { return os.OpenFile(path, os.O_WRONLY, 0) })
		if err != nil {
			return command.Usage(err)
		}
		return cmp.Or(write(command.Abandonable(file)), file.Close())
	}
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	file, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.partial")
	if err != nil {
		return command.Usage(fmt.Errorf("cannot create a file in %s: %w", filepath.Dir(path), errors.Unwrap(err)))
	}
	if err = write(file); err == nil {
		err = file.Sync()
	}
	if err = cmp.Or(err, file.Close()); err == nil {
		err = os.Rename(file.Name(), path)
	}
	if err != nil {
		_ = os.Remove(file.Name()) // its name says that it is incomplete
		return err
	}
	syncDirOf(path)
	return nil
}

// syncDirOf makes the name of a file durable, on the systems that can sync a directory.
func syncDirOf(path string) {
	if dir, err := os.Open(filepath.Dir(path)); err == nil {
		_, _ = dir.Sync(), dir.Close()
	}
}
