package engine

import (
	"context"
	"errors"
)

// Compactor is an optional interface of an Engine that gives disk space back on request.
type Compactor interface {
	// Compact gives back the space of the rows that were deleted before the call and that no
	// open snapshot shows, also of those that are still in memtables, and returns when that is
	// done. It never fills the disk: a compaction whose output does not fit is not started, or is
	// given up in time. If that left work undone, it returns a *NoRoom, and the engine stays usable.
	Compact(ctx context.Context) error
}

// Compact calls the Compact method of e. It returns errors.ErrUnsupported if e, or the engine
// that e wraps, is no Compactor.
func Compact(ctx context.Context, e Engine) error {
	if c, ok := e.(Compactor); ok {
		return c.Compact(ctx)
	}
	return errors.ErrUnsupported
}
