package data

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/atomicfile"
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
	file, err := atomicfile.CreateTemp(path)
	if err != nil {
		return command.Usage(fmt.Errorf("cannot create a file in %s: %w", filepath.Dir(path), errors.Unwrap(err)))
	}
	return atomicfile.Replace(path, file, write)
}
