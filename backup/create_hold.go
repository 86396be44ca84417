package backup

import (
	"context"
	"errors"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

// errHoldLost means that the rows which were copied so far may belong to a history that the cluster
// no longer has.
var errHoldLost = errcode.New(errcode.FailedPrecondition, "the backup's hold was lost, so the cluster may have been started from older disks")

// holdStart chooses the time of a new backup, and holds its versions.
func (c *creation) holdStart(ctx context.Context) (*bulk.Hold, error) {
	hold, err := c.HoldAt(ctx, c.holdName(), c.startAt, c.HoldFor)
	if c.startAt != 0 && errors.Is(err, client.ErrTooOld) {
		c.notef("the times since the last chain cannot be restored, because garbage collection has passed its end")
		return c.HoldAt(ctx, c.holdName(), 0, c.HoldFor)
	}
	return hold, err
}

// checkHold fails if the hold is not the one that the backup began with. A renewal sets a missing
// hold again, so only the time of its creation shows that.
func (c *creation) checkHold(ctx context.Context) error {
	since, err := c.HeldSince(ctx, c.holdName())
	if err == nil && !c.HoldCreated.IsZero() && !since.Equal(c.HoldCreated) {
		return errHoldLost
	}
	return err
}

func (c *creation) release(ctx context.Context) {
	if c.hold != nil {
		c.hold.Leave()
	}
	if c.Transactional {
		c.Release(ctx, c.holdName())
	}
}
