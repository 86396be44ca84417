package disk

import (
	"math/rand/v2"
	"os"
	"path"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"
)

// Answers of a disk besides those of every file system.
var (
	// ErrPowerCut: the power is out until Crash.
	ErrPowerCut = errors.New("disk: the power is out")
	// ErrStale: the handle belongs to a process that is gone.
	ErrStale = errors.New("disk: the process that opened this is gone")
)

const (
	pageBytes   = 4 << 10 // written back as a whole, unless the power is cut
	sectorBytes = 512     // never torn
)

// Disk is a file system in memory. Use New. It is safe for concurrent use.
type Disk struct {
	// Capacity bounds the bytes of all files; 0 is no bound.
	Capacity int64

	mu      sync.Mutex
	rand    *rand.Rand // write-back only; a crash has its own seed
	root    *node
	pending []dirChange // in order; not durable yet
	locks   map[string]struct{}
	boot    int    // handles of an earlier one are stale
	changes uint64 // made so far
	cutAt   uint64 // the power goes out at this change; 0 is never
	dark    bool
	inject  func(Op) error
	counts  Counts
}

var _ vfs.FS = (*Disk)(nil)

// New is an empty disk.
func New(seed uint64) *Disk {
	return &Disk{
		rand:  rand.New(rand.NewPCG(seed, 0)),
		root:  newDir(),
		locks: map[string]struct{}{},
	}
}

// Kind of an operation.
type Kind string

// The kinds. The first group changes something.
const (
	Write   Kind = "write"
	Sync    Kind = "sync"
	SyncDir Kind = "sync dir"
	Create  Kind = "create"
	Rename  Kind = "rename"
	Remove  Kind = "remove"
	Mkdir   Kind = "mkdir"
	Link    Kind = "link"

	Open Kind = "open"
	Read Kind = "read"
	List Kind = "list"
	Stat Kind = "stat"
)

func (k Kind) changes() bool {
	switch k {
	case Open, Read, List, Stat:
		return false
	}
	return true
}

// Op is one operation about to happen.
type Op struct {
	Kind   Kind
	Name   string
	Offset int64  // Read, Write
	Bytes  int    // Read, Write
	Change uint64 // its number among the changes, from 1; 0 if it is none
}

// Counts of operations since New.
type Counts struct {
	Writes, Syncs, DirSyncs, Reads uint64
	WrittenBytes                   uint64
}

// Counts are the disk's so far.
func (d *Disk) Counts() Counts {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.counts
}

// Changes is the number of the last change.
func (d *Disk) Changes() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.changes
}

// CutAt cuts the power at the given change: it happens, is not answered, and
// nothing happens after it until Crash. A sync that is cut writes what Crash
// makes of it.
func (d *Disk) CutAt(change uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cutAt = change
}

// Dark reports whether the power is out.
func (d *Disk) Dark() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.dark
}

// Inject has f asked before every operation. Its error is the operation's; it may
// also wait. A write that fails has written its first half, a sync that fails
// loses what it was to make durable. A nil f ends it.
func (d *Disk) Inject(f func(Op) error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.inject = f
}

// verdict is what becomes of one operation.
type verdict struct {
	err  error // from Inject
	dark bool  // the power goes out during it
}

// begin lets an operation happen: it counts it and asks Inject. It locks the disk
// unless it answers an error; the caller unlocks.
func (d *Disk) begin(boot int, op Op) (verdict, error) {
	d.mu.Lock()
	if op.Kind.changes() {
		op.Change = d.changes + 1
	}
	if inject := d.inject; inject != nil && !d.dark && boot == d.boot {
		d.mu.Unlock()
		err := inject(op) // may wait
		d.mu.Lock()
		if err != nil {
			return d.enter(boot, op, verdict{err: err})
		}
	}
	return d.enter(boot, op, verdict{})
}

func (d *Disk) enter(boot int, op Op, v verdict) (verdict, error) {
	switch {
	case boot != d.boot:
		d.mu.Unlock()
		return v, ErrStale
	case d.dark:
		d.mu.Unlock()
		return v, ErrPowerCut
	}
	if op.Kind.changes() {
		d.changes++
		v.dark = d.changes == d.cutAt
		d.dark = v.dark
	}
	switch op.Kind {
	case Write:
		d.counts.Writes++
		d.counts.WrittenBytes += uint64(op.Bytes)
	case Sync:
		d.counts.Syncs++
	case SyncDir:
		d.counts.DirSyncs++
	case Read:
		d.counts.Reads++
	}
	return v, nil
}

// outcome is what the caller is told of an operation that happened.
func (v verdict) outcome() error {
	if v.dark {
		return ErrPowerCut
	}
	return v.err
}

func (d *Disk) currentBoot() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.boot
}

func pathError(op, name string, err error) error {
	return &os.PathError{Op: op, Path: name, Err: err}
}

// PathBase is the last element of a path.
func (d *Disk) PathBase(p string) string { return path.Base(p) }

// PathJoin joins the elements of a path.
func (d *Disk) PathJoin(elem ...string) string { return path.Join(elem...) }

// PathDir is a path without its last element.
func (d *Disk) PathDir(p string) string { return path.Dir(p) }

// Unwrap is nil: there is nothing below.
func (d *Disk) Unwrap() vfs.FS { return nil }

// GetDiskUsage says how full the disk is.
func (d *Disk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	total := uint64(d.Capacity)
	if total == 0 {
		total = 1 << 40
	}
	used := uint64(d.used())
	return vfs.DiskUsage{TotalBytes: total, UsedBytes: used, AvailBytes: total - min(used, total)}, nil
}

// used is the bytes of all files that a process sees.
func (d *Disk) used() (bytes int64) {
	d.walk(d.root, visible, map[*node]bool{}, func(n *node) { bytes += int64(len(n.data)) })
	return bytes
}

// info describes a node.
type info struct {
	name string
	size int64
	dir  bool
}

func (i info) Name() string           { return i.name }
func (i info) Size() int64            { return i.size }
func (i info) IsDir() bool            { return i.dir }
func (i info) ModTime() time.Time     { return time.Time{} }
func (i info) Sys() any               { return nil }
func (i info) DeviceID() vfs.DeviceID { return vfs.DeviceID{} }
func (i info) Mode() os.FileMode {
	if i.dir {
		return os.ModeDir | 0o755
	}
	return 0o644
}
