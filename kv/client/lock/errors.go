package lock

import (
	"errors"
	"fmt"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/kv/client"
)

var (
	// ErrHeld means that [TryAcquire] has found another holder.
	ErrHeld = errcode.New(errcode.FailedPrecondition, "the lock has another holder")

	// ErrLost matches the errors of a lock that is no longer held.
	ErrLost = errcode.New(errcode.LockLost, "the lock is lost")
)

var (
	errGone     = fmt.Errorf("%w: its key has expired, or was deleted or overwritten", ErrLost)
	errReleased = fmt.Errorf("%w: it was released", ErrLost)

	errSiteStopped = fmt.Errorf("%w: its site has stopped serving", ErrLost)

	errNoDeadline = errcode.New(errcode.FailedPrecondition,
		"the key is not a lock, because it never expires; choose another name, or delete the key")
	errNoValue = errcode.New(errcode.FailedPrecondition,
		"the key is not a lock, because its value is empty; choose another name, or delete the key")
)

// isTemporary reports whether a later attempt may succeed.
func isTemporary(err error) bool {
	return backoff.Temporary(err) || errors.Is(err, client.ErrLockWait) || errors.Is(err, client.ErrTooOld)
}
