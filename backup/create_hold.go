package backup

import (
	"context"

	"github.com/flotillakv/flotilla/internal/errcode"
)

// errHoldLost means that the rows which were copied so far may belong to a history that the cluster
// no longer has.
var errHoldLost = errcode.New(errcode.FailedPrecondition, "the backup's hold was lost, so the cluster may have been started from older disks")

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
