package bucket

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/flotillakv/flotilla/internal/atomicfile"
)

// An object is written to a temporary file at the top of the bucket, and then gets its name.
//
// Before its first change, a bucket removes all temporary files, so those of a killed process last
// only until the next run. It cannot tell them from those of a running process. That process finds
// its file gone, and writes it again, which happens at most once for each process that starts.
const (
	tempPrefix    = ".flotilla-tmp-"
	writeAttempts = 10
)

// errTaken means that a name is in use.
var errTaken = errors.New("the name is taken")

func (d *directory) Put(ctx context.Context, name string, data []byte) error {
	return d.write(ctx, name, data, os.Rename)
}

func (d *directory) Create(ctx context.Context, name string, data []byte) error {
	err := d.write(ctx, name, data, d.renameIfAbsent)
	if err == errTaken {
		return compareTaken(ctx, d, name, data)
	}
	return err
}

func (d *directory) write(ctx context.Context, name string, data []byte, rename func(from, to string) error) error {
	if err := errors.Join(ctx.Err(), checkName(name)); err != nil {
		return err
	}
	d.swept.Do(d.sweep)
	for attempt := 1; ; attempt++ {
		if err := d.checkRoot(); err != nil {
			return err
		}
		err := d.writeOnce(name, data, rename)
		if err == nil || err == errTaken {
			return err
		}
		gone := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESTALE)
		if !gone || attempt == writeAttempts {
			return d.explain(err)
		}
	}
}

func (d *directory) writeOnce(name string, data []byte, rename func(from, to string) error) error {
	if err := d.locked(func() error { return makeDirs(d.root) }); err != nil {
		return err
	}
	f, err := os.CreateTemp(d.root, tempPrefix)
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	if _, err = f.Write(data); err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	err = d.locked(func() error {
		if err := makeDirs(d.path(path.Dir(name))); err != nil {
			return err
		}
		return rename(f.Name(), d.path(name))
	})
	if err != nil && err != errTaken {
		return err
	}
	// A name that is taken is synced too, because its writer may have died before it did so.
	if err := syncDir(d.path(path.Dir(name))); err != nil {
		return err
	}
	return err
}

func (d *directory) locked(f func() error) error {
	d.names.Lock()
	defer d.names.Unlock()
	return f()
}

// renameIfAbsent gives a file a name that is not in use. Without hard links, as on exFAT and many
// network shares, it looks first and then renames, which is atomic only within this process.
func (d *directory) renameIfAbsent(from, to string) error {
	if d.link(from, to) == nil {
		return nil
	}
	if _, err := os.Lstat(to); err == nil {
		return errTaken
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Rename(from, to)
}

// sweep removes temporary files. Its errors are ignored, because the next run tries again.
func (d *directory) sweep() {
	entries, _ := os.ReadDir(d.root)
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), tempPrefix) {
			_ = os.Remove(d.path(entry.Name()))
		}
	}
}

// makeDirs creates a private directory and its parents durably.
func makeDirs(dir string) error {
	parent := filepath.Dir(dir)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || parent == dir {
		return err
	}
	if err := makeDirs(parent); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return syncDir(parent)
}

// syncDir makes the names in a directory durable. Some network file systems reject the call,
// because their server does so by itself.
func syncDir(path string) error {
	if err := atomicfile.SyncDir(path); !atomicfile.SyncUnsupported(err) {
		return err
	}
	return nil
}
