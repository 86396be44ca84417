package snap

import (
	"fmt"
	"time"

	"github.com/pkg/errors"
)

var (
	// ErrClosed is returned after Close, also by the work that Close interrupts.
	ErrClosed = errors.New("snap: closed")

	// ErrBuilding reports that a snapshot of the region is being built; Find will return it.
	ErrBuilding = errors.New("snap: a snapshot of the region is being built")

	// ErrCancelled is returned by work that Cancel or DropRegion has ended.
	ErrCancelled = errors.New("snap: cancelled")

	// ErrSuperseded ends a receive whose sender has reconnected on another stream, or for
	// whose region a newer snapshot is on its way.
	ErrSuperseded = errors.New("snap: superseded")

	// ErrOverdue ends a transfer at its deadline.
	ErrOverdue = errors.New("snap: deadline exceeded")
)

// Corrupt reports that bytes of a file, a chunk or a manifest are damaged, missing, or
// malformed. It never holds the user's keys.
type Corrupt struct {
	File   string
	Offset int64
	What   string
}

func (e *Corrupt) Error() string {
	return fmt.Sprintf("snapshot %s: offset %d: corrupt: %s", e.File, e.Offset, e.What)
}

// Newer reports that a later version of this program wrote the bytes.
type Newer struct {
	File   string
	Format uint32
	Known  uint32
}

func (e *Newer) Error() string {
	return fmt.Sprintf("snapshot %s: format %d is newer than %d, the newest this program reads", e.File, e.Format, e.Known)
}

// Mismatch reports that a valid file or offer is not the one that was expected.
type Mismatch struct {
	Key  Key
	What string
}

func (e *Mismatch) Error() string { return fmt.Sprintf("snapshot of %s: mismatch: %s", e.Key, e.What) }

// Misdirected reports that an offer is meant for another store.
type Misdirected struct {
	Key    Key
	To, At uint64 // the intended and the actual store
}

func (e *Misdirected) Error() string {
	return fmt.Sprintf("snapshot of %s: meant for store %d, arrived at store %d", e.Key, e.To, e.At)
}

// Stale rejects an offer because a newer snapshot of the region is here or on its way.
type Stale struct{ Offered, Known Key }

func (e *Stale) Error() string {
	return fmt.Sprintf("snapshot of %s: stale: %d/%d is known", e.Offered, e.Known.Term, e.Known.Index)
}

// Busy rejects work above its limit. Try again later.
type Busy struct {
	Work  Work
	Limit int
}

func (e *Busy) Error() string { return fmt.Sprintf("snap: busy: %s limit is %d", e.Work, e.Limit) }

// NoSpace rejects or ends work for lack of disk space.
type NoSpace struct {
	Need int64 // bytes that all work under way still needs
	Err  error
}

func (e *NoSpace) Error() string {
	return fmt.Sprintf("snap: no space for %d bytes: %v", e.Need, e.Err)
}

func (e *NoSpace) Unwrap() error { return e.Err }

// TooLarge reports that a limit of the format or of the configuration is exceeded.
type TooLarge struct {
	What       string
	Bytes, Max int64
}

func (e *TooLarge) Error() string {
	return fmt.Sprintf("snap: %s of %d bytes exceeds %d", e.What, e.Bytes, e.Max)
}

// Stalled ends a transfer that made no progress for some time.
type Stalled struct{ After time.Duration }

func (e *Stalled) Error() string { return fmt.Sprintf("snap: no progress for %s", e.After) }

// Refused reports that the receiver rejected the snapshot. A stream's implementation
// wraps such answers in it, so that Send does not try again.
type Refused struct{ Err error }

func (e *Refused) Error() string { return "snap: refused by the receiver: " + e.Err.Error() }

func (e *Refused) Unwrap() error { return e.Err }
