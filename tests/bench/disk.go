package main

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

const (
	// spaceFactor is how much of the disk three replicas take for each byte of data:
	// four times what they hold, for the log, for versions that were overwritten and for
	// compactions.
	spaceFactor = 3 * 4

	// spaceReserve of the disk is never used.
	spaceReserve = 1 << 30
)

// workDir makes the directory for what is measured, a temporary one if none is named, and returns
// how to remove that.
func workDir(dir, name string) (string, func() error, error) {
	if dir != "" {
		return dir, func() error { return nil }, os.MkdirAll(dir, 0o755)
	}
	dir, err := os.MkdirTemp("", "flotilla-"+name+"-")
	return dir, func() error { return os.RemoveAll(dir) }, err
}

func (f filling) checkSpace() error {
	free, err := freeSpace(f.dir)
	if need := spaceFactor*int64(f.data) + spaceReserve; err == nil && free < need {
		err = fmt.Errorf("three replicas with -data %d MiB may take %d MiB, and %s has %d MiB free: choose less -data or another -dir",
			f.data>>20, need>>20, f.dir, free>>20)
	}
	return err
}

func (f filling) checkReserve() error {
	free, err := freeSpace(f.dir)
	if err == nil && free < spaceReserve {
		err = fmt.Errorf("%s has only %d MiB left", f.dir, free>>20)
	}
	return err
}

func freeSpace(dir string) (int64, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		return 0, fmt.Errorf("free space of %s: %w", dir, err)
	}
	return int64(s.Bavail) * int64(s.Bsize), nil
}

// bytesByDirectory returns the size of the files below each subdirectory of dir.
func bytesByDirectory(dir string) (map[string]float64, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}

	sizes := map[string]float64{}
	for _, entry := range filter(entries, fs.DirEntry.IsDir) {
		if size := allocated(filepath.Join(dir, entry.Name())); size > 0 {
			sizes[entry.Name()] = float64(size)
		}
	}
	return sizes, nil
}

// diskWritten is how many bytes the disk of a directory has been given to write so far, by
// everybody, the file system's journal included. It is 0 for a file system without a disk
// of its own.
//
// write_bytes in /proc/PID/io would leave out what others write, but it counts memory and
// not the disk: a page when it becomes dirty, by a write or through a memory map, and with it
// all pages that the kernel keeps as one (a large folio). Our Raft log overwrites segments
// that were filled with zeros 1 MiB at a time: there each synced append of 8 KiB counts as
// 1 MiB, while the disk gets 8 KiB.
func diskWritten(dir string) (int64, error) {
	var s unix.Stat_t
	if err := unix.Stat(dir, &s); err != nil {
		return 0, fmt.Errorf("disk of %s: %w", dir, err)
	}
	path := fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(uint64(s.Dev)), unix.Minor(uint64(s.Dev)))
	stat, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	sectors, err := strconv.ParseInt(string(bytes.Fields(stat)[6]), 10, 64)
	return sectors * 512, err
}
