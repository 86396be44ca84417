package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// directory is a bucket in the file system.
type directory struct {
	root string // absolute
	link func(from, to string) error

	mustExist bool // the root is never created

	swept sync.Once
	names sync.Mutex // held while objects get their names, and while subdirectories are removed
}

func openDirectory(name string) (Bucket, error) {
	if name == "" {
		return nil, badURL{problem{"the place of the backups is empty", urlForms}}
	}
	root, err := filepath.Abs(name)
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(root); err == nil && !info.IsDir() {
		return nil, badURL{problem{root + " is not a directory", urlForms}}
	}
	return &directory{root: root, link: os.Link}, nil
}

// RequireRoot makes listings and writes fail while a bucket's directory is missing. A bucket on S3
// is never created anyway. It must precede all other calls.
func RequireRoot(b Bucket) {
	if d, ok := b.(*directory); ok {
		d.mustExist = true
	}
}

func (d *directory) checkRoot() error {
	if !d.mustExist {
		return nil
	}
	if _, err := os.Stat(d.root); errors.Is(err, fs.ErrNotExist) {
		return noBucket{problem{"the directory " + d.root + " does not exist", "check that its mount is up, or create it"}}
	}
	return nil
}

func (d *directory) String() string { return d.root }

func (d *directory) path(name string) string { return filepath.Join(d.root, filepath.FromSlash(name)) }

func (d *directory) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	if err := errors.Join(ctx.Err(), checkName(name)); err != nil {
		return nil, err
	}
	info, err := os.Stat(d.path(name)) // before it is opened, because opening a pipe would block
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && !info.Mode().IsRegular():
		return nil, objectError(d, name, fs.ErrNotExist)
	case err != nil:
		return nil, d.explain(err)
	}
	f, err := os.Open(d.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, objectError(d, name, fs.ErrNotExist)
	} else if err != nil {
		return nil, d.explain(err)
	}
	defer f.Close()
	if info, err = f.Stat(); err != nil { // again, because Put may have replaced it
		return nil, d.explain(err)
	}
	if info.Size() > limit {
		return nil, tooLarge(d, name, limit)
	}
	data := make([]byte, info.Size())
	if _, err := io.ReadFull(f, data); err != nil {
		return nil, d.explain(fmt.Errorf("%s: %w", name, err))
	}
	return data, nil
}

func (d *directory) List(ctx context.Context, dir string) (objects []Object, dirs []string, err error) {
	if err := errors.Join(ctx.Err(), checkDir(dir)); err != nil {
		return nil, nil, err
	}
	if err := d.checkRoot(); err != nil {
		return nil, nil, err
	}
	entries, err := os.ReadDir(d.path(dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, d.explain(err)
	}
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), tempPrefix) {
			continue
		}
		info, err := os.Stat(d.path(path.Join(dir, entry.Name()))) // follows symbolic links
		switch {
		case errors.Is(err, fs.ErrNotExist): // deleted meanwhile
		case err != nil && dir == "" && !entry.Type().IsRegular():
			dirs = append(dirs, entry.Name()) // its own listing fails, and the others stay readable
		case err != nil:
			return nil, nil, d.explain(err)
		case info.IsDir():
			dirs = append(dirs, entry.Name())
		case info.Mode().IsRegular():
			objects = append(objects, Object{entry.Name(), info.Size(), info.ModTime()})
		}
	}
	return objects, dirs, nil
}

func (d *directory) Delete(ctx context.Context, name string) error {
	if err := errors.Join(ctx.Err(), checkName(name)); err != nil {
		return err
	}
	d.swept.Do(d.sweep)
	if info, err := os.Lstat(d.path(path.Dir(name))); err == nil && info.Mode()&fs.ModeSymlink != 0 && path.Dir(name) != "." {
		name = path.Dir(name) // like rm -r, it removes a link, and not the files behind it
	}
	if err := os.Remove(d.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return d.explain(err)
	}
	// Deletions must be durable in their order, or a crash could bring back a manifest without
	// its files.
	if err := syncDir(d.path(path.Dir(name))); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return d.explain(err)
	}
	d.names.Lock()
	defer d.names.Unlock()
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		if info, err := os.Lstat(d.path(dir)); err == nil && info.IsDir() {
			_ = os.Remove(d.path(dir)) // fails unless it is empty
		}
	}
	return nil
}

// explain turns an error of the file system into one for the user.
func (d *directory) explain(err error) error {
	switch {
	case slices.ContainsFunc(noSpace, func(full error) bool { return errors.Is(err, full) }):
		return diskFull{problem{fmt.Sprintf("the disk of %s is full: %v", d, err),
			"free space there, for example with flotilla backup prune, and run the command again"}}
	case errors.Is(err, fs.ErrPermission):
		return denied{problem{err.Error(), "run the command as the owner of " + d.root}}
	}
	return problem{err.Error(), "check the directory " + d.root + " and its disk"}
}
