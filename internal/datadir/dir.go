package datadir

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/atomicfile"
)

// Role is the kind of process that owns a directory.
type Role string

// The roles.
const (
	Store     Role = "store"
	Scheduler Role = "scheduler"
)

// identityFile returns the name of the file that marks a directory as the role's.
func (r Role) identityFile() string { return strings.ToUpper(string(r)) }

func (r Role) tempFile() string { return r.identityFile() + ".tmp" }

// fileMode keeps the files from other accounts.
const fileMode = 0o600

// Dir is a data directory. Its files may be read and written concurrently.
type Dir struct {
	role    Role
	path    string
	lock    io.Closer  // nil until the directory is locked
	writing sync.Mutex // guards the temporary file
}

// At returns the directory at path, which need not exist. It does not touch the disk.
func At(role Role, path string) *Dir { return &Dir{role: role, path: path} }

// Path returns the path of the directory.
func (d *Dir) Path() string { return d.path }

// Join returns the path of a name in the directory.
func (d *Dir) Join(name string) string { return filepath.Join(d.path, name) }

// Names returns the sorted names in the directory, none if it does not exist. It omits the
// names that an unused directory may have: the lock, the temporary file and lost+found.
func (d *Dir) Names() (names []string, err error) {
	entries, err := os.ReadDir(d.path)
	if err != nil && !os.IsNotExist(err) {
		return nil, d.wrap(err)
	}
	for _, e := range entries {
		if name := e.Name(); name != lockFile && name != d.role.tempFile() && name != "lost+found" {
			names = append(names, name)
		}
	}
	return names, nil
}

// Has reports whether a name exists in the directory.
func (d *Dir) Has(name string) (bool, error) {
	_, err := os.Stat(d.Join(name))
	if os.IsNotExist(err) {
		return false, nil
	}
	return err == nil, d.wrap(err)
}

// Read returns the content of a file. A missing file is not an error.
func (d *Dir) Read(name string) (text []byte, found bool, err error) {
	text, err = os.ReadFile(d.Join(name))
	if os.IsNotExist(err) {
		return nil, false, nil
	}
	return text, err == nil, d.wrap(err)
}

// Write creates or replaces a file, atomically and durably.
func (d *Dir) Write(name string, text []byte) error {
	d.writing.Lock()
	defer d.writing.Unlock()

	err := atomicfile.WriteVia(d.Join(name), d.Join(d.role.tempFile()), text, fileMode)
	return d.wrap(errors.WithMessage(err, "write "+name))
}

// WriteIdentity writes the identity file, and makes the directory itself durable in its parent.
func (d *Dir) WriteIdentity(text []byte) error {
	if err := d.Write(d.role.identityFile(), text); err != nil {
		return err
	}
	return d.wrap(atomicfile.SyncDir(filepath.Dir(d.path)))
}

// Remove removes a file durably.
func (d *Dir) Remove(name string) error {
	if err := os.Remove(d.Join(name)); err != nil {
		return d.wrap(err)
	}
	return d.wrap(atomicfile.SyncDir(d.path))
}

func (d *Dir) wrap(err error) error { return errors.Wrapf(err, "data directory %s", d.path) }
