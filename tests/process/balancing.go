package process

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// StopBalancing pauses all schedulers, also over restarts, and waits until no operator runs.
// Repairs and the operators of users still work.
func (c *Cluster) StopBalancing(ctx context.Context) error {
	return stopBalancing(ctx, c.Scheduler.Process, c.Scheduler.Address)
}

// StopBalancing is like [Cluster.StopBalancing].
func (d *Dev) StopBalancing(ctx context.Context) error {
	return stopBalancing(ctx, d.Process, d.Ready.Scheduler)
}

func stopBalancing(ctx context.Context, scheduler *Process, address string) error {
	api := admin.NewClient("http://"+address, http.DefaultClient.Do)
	return (&Role{Process: scheduler}).wait(ctx, "done with balancing", func() error {
		_, err := api.PauseScheduler(ctx, "all", admin.Forever)
		if errors.As(err, new(*admin.NoRoute)) { // the first release does not balance
			return nil
		} else if err != nil {
			return err
		}
		running, _, err := api.Operators(ctx)
		if err == nil && len(running) > 0 {
			err = fmt.Errorf("%d operators run, first %+v", len(running), running[0])
		}
		return err
	})
}
