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
	return stopBalancing(ctx, c.Scheduler.Process, c.Admin())
}

// StopBalancing is like [Cluster.StopBalancing].
func (d *Dev) StopBalancing(ctx context.Context) error {
	return stopBalancing(ctx, d.Process, admin.NewClient("http://"+d.Ready.Scheduler, http.DefaultClient.Do))
}

func stopBalancing(ctx context.Context, scheduler *Process, api *admin.Client) error {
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

// SpreadLeaders waits for the given number of regions, and then moves their leaders so that
// the stores take turns in the order of keys. Every store must hold every region.
func (c *Cluster) SpreadLeaders(ctx context.Context, regions int) error {
	api := c.Admin()
	return c.Scheduler.wait(ctx, "done with moving leaders", func() error {
		var list admin.Regions
		_, err := api.Do(ctx, http.MethodGet, "/pd/api/v1/regions", nil, &list)
		if err != nil {
			return err
		}
		if len(list.Regions) < regions {
			return fmt.Errorf("%d of %d regions have reported", len(list.Regions), regions)
		}
		for i, r := range list.Regions {
			if to := r.Peers[i%len(r.Peers)].StoreID; r.Leader == nil || r.Leader.StoreID != to {
				// This fails while the transfer of an earlier attempt runs.
				_, _, refused := api.AddOperator(ctx, admin.OperatorRequest{Name: "transfer-leader", Region: r.ID, ToStore: to})
				err = errors.Join(fmt.Errorf("store %d does not lead region %d", to, r.ID), refused)
			}
		}
		return err
	})
}
