package engine

import (
	"errors"

	"github.com/flotillakv/flotilla/internal/errcode"
)

var (
	// ErrBatchTooLarge rejects a batch above Limits. The engine stays usable.
	ErrBatchTooLarge = errors.New("engine: batch too large")

	// ErrClosed is returned by calls after Close.
	ErrClosed = errors.New("engine: closed")

	// ErrReadOnly rejects changes to an engine that was opened for reading.
	ErrReadOnly = errors.New("engine: read only")

	// ErrSnapshotsOpen is returned by Close while a snapshot is open.
	ErrSnapshotsOpen = errors.New("engine: snapshots are still open")

	// ErrUnknownCF rejects a column family outside the closed set.
	ErrUnknownCF = errors.New("engine: unknown column family")
)

// Corrupt reports that stored bytes failed their checksum or cannot be decoded. It
// names the place, never the user's key.
type Corrupt struct {
	Where string // file or column family
	What  string
}

func (e *Corrupt) Error() string { return "engine: corrupt data in " + e.Where + ": " + e.What }

// Locked reports that another process, or this one, already has the directory open.
type Locked struct {
	Dir string
	Err error // the error of the lock
}

func (e *Locked) Error() string { return "engine: " + e.Dir + " is in use: " + e.Err.Error() }

func (e *Locked) Unwrap() error { return e.Err }

// NoRoom reports that the disk is full. Nothing that was durable is lost, and the
// directory can be opened again when there is room.
type NoRoom struct {
	Dir string
	Err error // the operating system's error
}

func (e *NoRoom) Error() string { return "engine: the disk of " + e.Dir + " is full: " + e.Err.Error() }

// Code returns "disk_full".
func (e *NoRoom) Code() string { return errcode.DiskFull }

// Advice returns what the operator can try.
func (e *NoRoom) Advice() string {
	return "free space on that disk or enlarge it, then restart: no acknowledged write is lost"
}

func (e *NoRoom) Unwrap() error { return e.Err }

// FullDisk returns a *NoRoom if err means that the disk is full, and err otherwise.
func FullDisk(dir string, err error) error {
	for _, full := range fullDisk {
		if errors.Is(err, full) && !errors.As(err, new(*NoRoom)) {
			return &NoRoom{Dir: dir, Err: full}
		}
	}
	return err
}

// Foreign reports that a directory holds another engine's files. The directory is unchanged.
type Foreign struct{ Dir, File string }

func (e *Foreign) Error() string {
	return "engine: " + e.Dir + " belongs to another engine: it holds " + e.File
}
