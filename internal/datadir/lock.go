package datadir

import (
	"fmt"
	"os"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"
)

// On Unix, stores lock this file with flock and schedulers with fcntl. Linux does not let one
// kind of lock exclude the other, so each role must keep its kind to exclude older releases.
const lockFile = "LOCK"

// Lock creates the directory if necessary, locks it until Close, and closes its contents to other
// accounts. It returns a *Locked if the directory is in use.
func (d *Dir) Lock() error {
	if err := os.MkdirAll(d.path, 0o700); err != nil {
		return d.wrap(err)
	}
	if err := d.lockForRole(); err != nil {
		return err
	}

	err := d.makePrivate()
	if err != nil {
		d.Close()
	}
	return err
}

func (d *Dir) lockForRole() error {
	if d.role == Scheduler {
		return d.lockScheduler()
	}
	f, err := d.lockStore(os.O_RDWR | os.O_CREATE)
	if err == nil && f.Truncate(0) == nil {
		_, _ = fmt.Fprintf(f, "%d\n", os.Getpid()) // only for the message of Locked
	}
	return err
}

// makePrivate takes the permissions of the group and of others from every name in the directory. The
// engines create their files as the umask allows, so only their subdirectories protect them. The
// directory itself keeps its mode, because it is often a mount point that belongs to root.
func (d *Dir) makePrivate() error {
	names, err := d.Names()
	if err != nil {
		return err
	}

	for _, name := range append(names, lockFile) {
		info, err := os.Stat(d.Join(name))
		if err == nil && info.Mode()&0o077 != 0 {
			err = os.Chmod(d.Join(name), info.Mode()&^0o077)
		}

		// A name that belongs to another account, such as a mounted volume, can be open to this
		// account only through the permissions that would be removed.
		if err != nil && !errors.Is(err, os.ErrPermission) {
			return d.wrap(err)
		}
	}
	return nil
}

// LockReadOnly is Lock without any write. It reports false if there is no lock file; a store
// never removes that file. REQUIRES: the role is Store.
func (d *Dir) LockReadOnly() (held bool, err error) {
	if _, err = d.lockStore(os.O_RDONLY); errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// Close releases the lock, if it is held.
func (d *Dir) Close() {
	if d.lock != nil {
		_ = d.lock.Close() // the end of the process releases it anyway
		d.lock = nil
	}
}

func (d *Dir) lockStore(flag int) (*os.File, error) {
	f, err := os.OpenFile(d.Join(lockFile), flag, fileMode)
	if err != nil {
		return nil, d.wrap(err)
	}
	if err := lock(f); err != nil {
		_ = f.Close() // nothing was written
		if errors.Is(err, errLocked) {
			pid, _, _ := d.Read(lockFile) // only for the message
			return nil, &Locked{Dir: d.path, PID: strings.TrimSpace(string(pid))}
		}
		return nil, d.wrap(errors.WithMessage(err, "lock"))
	}
	d.lock = f
	return f, nil
}

func (d *Dir) lockScheduler() (err error) {
	d.lock, err = vfs.Default.Lock(d.Join(lockFile))
	if err != nil && !errors.Is(err, os.ErrPermission) {
		return &Locked{Dir: d.path}
	}
	return d.wrap(err)
}
