package logstore

import (
	"fmt"

	"github.com/pkg/errors"
)

// ErrClosed is returned by every call that needs the files after Close.
var ErrClosed = errors.New("raft log: closed")

// Corrupt reports that bytes which had been durable are damaged or missing. It is never
// returned for a torn tail. The files are left as they were found.
type Corrupt struct {
	File   string
	Offset int64
	What   string
}

func (e *Corrupt) Error() string {
	return fmt.Sprintf("raft log %s: offset %d: corrupt: %s", e.File, e.Offset, e.What)
}

// Newer reports that a file was written by a later version of this program. The files
// are left as they were found.
type Newer struct {
	File   string
	Format uint32
	Known  uint32
}

func (e *Newer) Error() string {
	return fmt.Sprintf("raft log %s: format %d is newer than %d, the newest this program reads",
		e.File, e.Format, e.Known)
}

// TooLarge reports that one Write was asked to write more than a group can hold.
// Nothing was written and the store is unharmed.
type TooLarge struct {
	Bytes, Max int64
}

func (e *TooLarge) Error() string {
	return fmt.Sprintf("raft log: group of %d bytes exceeds %d", e.Bytes, e.Max)
}
