package badgerdb

import (
	"io"
	"os"
	"path/filepath"

	"github.com/pkg/errors"
)

// removeLeftovers deletes files of the previous run that a power cut may have damaged:
//
//   - Memtable logs. Without a sync, a later one may have survived when an earlier
//     one did not; the Raft log knows everything that was in them.
//   - Value logs without a value, which is how they all are: no value is long
//     enough. Badger makes one at every opening, does not sync it, and cannot open
//     one of length zero.
func removeLeftovers(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return errors.Wrap(err, "read the engine's directory")
	}
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		remove := false
		switch filepath.Ext(path) {
		case ".mem":
			remove = true
		case ".vlog":
			if remove, err = isEmptyValueLog(path); err != nil {
				return errors.Wrap(err, "read a value log")
			}
		}
		if remove {
			if err := os.Remove(path); err != nil {
				return errors.Wrap(err, "remove leftovers of the previous run")
			}
		}
	}
	return nil
}

// valueLogHeader is the length of the header that Badger writes into every value log.
const valueLogHeader = 20

// isEmptyValueLog reports whether there is nothing but zeroes after the header.
func isEmptyValueLog(path string) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	buf := make([]byte, 64<<10)
	for at := int64(valueLogHeader); ; at += int64(len(buf)) {
		n, err := f.ReadAt(buf, at)
		if !isZero(buf[:n]) {
			return false, nil
		}
		if err == io.EOF {
			return true, nil
		} else if err != nil {
			return false, err
		}
	}
}
