package coordinator

import (
	"context"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/transferwire"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/transfer"
)

// transferReports has a lock of its own, so that a long list delays no operator.
type transferReports struct {
	mu    sync.Mutex
	board transfer.Board
}

// ObserveTransfers records a store's report of its snapshots.
func (c *Coordinator) ObserveTransfers(r transferwire.Report) {
	now := c.o.Env.Now()
	c.transfers.mu.Lock()
	alive, repeated := c.transfers.board.Add(r, now)
	c.transfers.mu.Unlock()
	for _, to := range repeated {
		c.o.Logger.Warn("copying a replica again with a newer snapshot", "region", to.Region, "store", to.Store)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, to := range alive {
		c.ctl.Prolong(to.Region, to.Store, now)
	}
}

// Transfers returns at most limit of the replicas that are on their way, and the total of all.
func (c *Coordinator) Transfers(limit int) admin.Transfers {
	queued := c.planner.Queued(limit)
	c.mu.Lock()
	in := transfer.Input{View: c.o.Cluster.View(), Settings: c.Settings(), Moves: c.ctl.Moves(), Queue: queued}
	c.mu.Unlock()
	c.transfers.mu.Lock()
	defer c.transfers.mu.Unlock()
	return c.transfers.board.List(in, limit)
}

// pollEvery is the pause of a request that waits for a report.
const pollEvery = 20 * time.Millisecond

// TransferLimits returns the limits of the stores. It waits at most for patience until the stores have
// confirmed them.
func (c *Coordinator) TransferLimits(ctx context.Context, patience time.Duration) []admin.StoreTransferLimits {
	for until := c.o.Env.Now().Add(patience); ; {
		v := c.o.Cluster.View()
		c.transfers.mu.Lock()
		list, applied := c.transfers.board.Limits(v, c.Settings())
		c.transfers.mu.Unlock()
		if applied || !v.Now.Before(until) || c.o.Env.Sleep(ctx, pollEvery) != nil {
			return list
		}
	}
}
