package logging

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// asideLayout is the time in the name of a file that was moved aside: store.log becomes
// store-2026-03-01T12-00-00.000.log.
const asideLayout = "2006-01-02T15-04-05.000"

// File is a log file. Its methods may be called concurrently.
type File struct {
	config FileConfig

	mu    sync.Mutex
	file  *os.File // nil: it could not be opened; the next line tries again
	size  int64    // since it was begun, or since it could not be moved aside
	plain bool     // a regular file: devices and pipes are not rotated
}

// Open opens the file of the configuration, and creates it if need be.
func Open(c FileConfig) (*File, error) {
	f := &File{config: c}
	if err := f.open(); err != nil {
		return nil, err
	}
	f.removeOld(time.Now())
	return f, nil
}

// Reopen opens the file again by its name, because another process has moved it.
func (f *File) Reopen() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.close()
	_ = f.open() // the next line tries again
}

// Write implements io.Writer.
func (f *File) Write(line []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.file == nil {
		if err := f.open(); err != nil {
			return 0, err
		}
	}
	if limit := int64(f.config.MaxSize) << 20; limit > 0 && f.plain && f.size > 0 && f.size+int64(len(line)) > limit {
		if err := f.rotate(time.Now()); err != nil {
			return 0, err
		}
	}
	n, err := f.file.Write(line)
	f.size += int64(n)
	return n, err
}

func (f *File) open() error {
	file, err := os.OpenFile(f.config.Filename, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err != nil {
		_ = file.Close() // nothing was written
		return err
	}
	f.file, f.size, f.plain = file, info.Size(), info.Mode().IsRegular()
	return nil
}

func (f *File) close() {
	if f.file != nil {
		_ = f.file.Close() // every line was written, or is lost
	}
	f.file = nil
}

// rotate moves the file aside and begins a new one. If it cannot be moved, it is used until
// as much has been written again.
func (f *File) rotate(now time.Time) error {
	f.close() // Windows does not rename open files
	stem, ext := f.parts()
	moveErr := os.Rename(f.config.Filename, stem+now.Format(asideLayout)+ext)
	if err := f.open(); err != nil {
		return err
	}
	if moveErr != nil {
		f.size = 0
	}
	f.removeOld(now)
	return nil
}

// parts returns the text before and after the time in the name of a rotated file.
func (f *File) parts() (stem, ext string) {
	ext = filepath.Ext(f.config.Filename)
	return strings.TrimSuffix(f.config.Filename, ext) + "-", ext
}

// removeOld removes the rotated files beyond MaxDays or MaxBackups. It ignores errors.
func (f *File) removeOld(now time.Time) {
	stem, ext := f.parts()
	entries, _ := os.ReadDir(filepath.Dir(stem))
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(b.Name(), a.Name()) }) // the newest first
	kept := uint64(0)
	for _, e := range entries {
		text, ours := strings.CutPrefix(e.Name(), filepath.Base(stem))
		text, hasExt := strings.CutSuffix(text, ext)
		at, err := time.ParseInLocation(asideLayout, text, now.Location())
		if !ours || !hasExt || err != nil {
			continue
		}
		expired := f.config.MaxDays > 0 && at.Before(now.AddDate(0, 0, -int(min(f.config.MaxDays, 1<<20))))
		if expired || f.config.MaxBackups > 0 && kept >= f.config.MaxBackups {
			_ = os.Remove(filepath.Join(filepath.Dir(stem), e.Name()))
			continue
		}
		kept++
	}
}
