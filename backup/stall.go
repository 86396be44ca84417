package backup

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/errcode"
)

// stallCheck is how often a job checks that its watch advances. A watch itself waits for ever.
var stallCheck = time.Minute

// activity says what a watch has delivered since the last check.
type activity struct{ event, mark atomic.Bool }

// supervise tells the user when no marks arrive, until ctx ends. It fails for CreateIncremental if
// the scheduler is gone, or after HoldFor without any event: stores are also silent while they scan.
func (c *chainWriter) supervise(ctx context.Context, seen *activity) error {
	for stalled, active := false, time.Now(); env.Real().Sleep(ctx, stallCheck) == nil; {
		event, was := seen.event.Swap(false), stalled
		if stalled = !seen.mark.Swap(false) && (!event || c.follower != ""); stalled && !was {
			c.notef("the backup is waiting for the stores, which may still be scanning; flotilla status shows whether the cluster is healthy")
		}
		if event || c.follower != "" {
			active = time.Now()
		} else if _, err := c.Now(ctx); err != nil {
			return err
		} else if time.Since(active) > c.HoldFor {
			return errcode.New(errcode.Unavailable, fmt.Sprintf("the stores have sent nothing for %v, so nothing was backed up", c.HoldFor))
		}
	}
	return nil
}
