//go:build !windows

package bucket

import (
	"errors"
	"os"
	"syscall"
)

// noSpace are the errors for lack of space.
var noSpace = []error{syscall.ENOSPC, syscall.EDQUOT}

// syncDir makes the names in a directory durable. Some network file systems reject the call,
// because their server does so by itself.
func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := dir.Sync(); !errors.Is(err, syscall.EINVAL) && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil
}
