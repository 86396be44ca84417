//go:build linux

package clients

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/tests/process"
)

// killSome kills one, two or all gateways at an arbitrary moment, and starts them again.
func (c *campaign) killSome() {
	var victims []*process.Gateway
	for _, i := range c.random.Perm(len(c.cluster.Gateways))[:1+c.random.IntN(len(c.cluster.Gateways))] {
		victims = append(victims, c.cluster.Gateways[i])
	}
	c.kill(victims)
	c.restart(victims)
}

// killDuringCommits kills all gateways at the worst moment, which an arbitrary kill rarely meets.
// While the followers are paused, the leaders still serve reads, and each worker advances to its next
// commit. That commit waits in the leader's log, and takes effect after its gateway has died.
func (c *campaign) killDuringCommits() {
	followers := c.cluster.Stores[1:]
	c.moveLeadersTo(c.cluster.Stores[0])
	for _, store := range followers {
		require.NoError(c.t, store.Pause())
	}

	time.Sleep(400 * time.Millisecond) //sleep: this is the fault's duration, which is too short for an election
	c.kill(c.cluster.Gateways)

	for _, store := range followers {
		require.NoError(c.t, store.Resume())
	}
	c.restart(c.cluster.Gateways)
}

func (c *campaign) moveLeadersTo(store *process.Role) {
	wait.NoError(c.t, store.Name+" leads all regions", func() error {
		status, err := store.StoreStatus(c.ctx)
		for _, r := range status.Regions {
			if !r.Leads {
				// This fails while the transfer of an earlier attempt runs.
				transfer := admin.OperatorRequest{Name: "transfer-leader", Region: r.ID, ToStore: status.StoreID}
				_, _, rejected := c.cluster.Admin().AddOperator(c.ctx, transfer)
				err = errors.Join(fmt.Errorf("region %d has another leader", r.ID), rejected)
			}
		}
		return err
	})
}

func (c *campaign) kill(gateways []*process.Gateway) {
	for _, g := range gateways {
		require.NoError(c.t, g.Kill())
		c.kills++
	}
}

func (c *campaign) restart(gateways []*process.Gateway) {
	for _, g := range gateways {
		require.NoError(c.t, g.Restart())
	}
	for _, g := range gateways {
		require.NoError(c.t, g.WaitReady(c.ctx))
	}
}

// freeze stops the gateway that all workloads use, until they have continued on other gateways.
func (c *campaign) freeze() {
	i := c.random.IntN(len(c.cluster.Gateways))
	frozen, others := c.cluster.Gateways[i], slices.Delete(slices.Clone(c.cluster.Gateways), i, i+1)
	c.kill(others)
	c.awaitProgress("on the only gateway")
	c.restart(others)

	require.NoError(c.t, frozen.Pause())
	c.awaitProgress("beside a frozen gateway")

	// A watch notices silence only after half a minute, which the short campaign does not have.
	if *longFreeze {
		c.awaitWatchers(c.now())
	}
	require.NoError(c.t, frozen.Resume())
}

// breakLock deletes the lock's key, as an expiry would. Its holder must not write any more.
func (c *campaign) breakLock() {
	_, err := c.client.Txn().Delete(c.ctx, []byte(lockKey))
	require.NoError(c.t, err)
}
