package testcluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// Member is the scheduler or a store. Stores have the numbers 1, 2, 3 and so on. Above 3 these
// need not be the store ids that clients and logs show.
type Member int

// Scheduler is the cluster's scheduler.
const Scheduler Member = 0

// String returns "scheduler", or "store" and the number.
func (m Member) String() string {
	if m == Scheduler {
		return "scheduler"
	}
	return fmt.Sprintf("store %d", int(m))
}

// storeAt and index convert from and to the positions of package embedded.
func storeAt(index int) Member { return Member(index + 1) }
func (m Member) index() int    { return int(m) - 1 }

// check returns an error unless all members exist.
func (c *Cluster) check(members ...Member) error {
	for _, m := range members {
		if m < Scheduler || int(m) > c.stores {
			return fmt.Errorf("there is no %v: the stores have the numbers 1 to %d", m, c.stores)
		}
	}
	return nil
}

func (c *Cluster) runs(m Member) bool {
	if m == Scheduler {
		return c.cluster.Scheduler() != nil
	}
	return c.cluster.Store(m.index()) != nil
}

// Kill stops a member as if its process had died: its connections break, it transfers no leaders,
// and requests in flight get no answer. It keeps its data and its port, which resets every
// connection until Restart.
func (c *Cluster) Kill(m Member) {
	c.t.Helper()
	c.control(fmt.Sprintf("Kill(%v)", m), func(ctx context.Context) error {
		if err := c.check(m); err != nil {
			return err
		}
		if !c.runs(m) {
			return errors.New("it is killed already")
		}
		if m != Scheduler {
			c.network.unplug(m)
			return c.cluster.KillStore(ctx, m.index())
		}
		if err := c.learnKind(ctx); err != nil { // Leader needs it while the scheduler is down
			return err
		}
		c.network.unplug(m)
		return c.cluster.StopScheduler(ctx)
	})
}

// Restart starts a killed member with its data, at the same address and in the same partition. It
// returns when the member accepts requests; a store may still be catching up. A store that cannot
// reach the scheduler starts after two seconds, and only if it holds a region.
func (c *Cluster) Restart(m Member) {
	c.t.Helper()
	c.control(fmt.Sprintf("Restart(%v)", m), func(ctx context.Context) error {
		if err := c.check(m); err != nil {
			return err
		}
		if c.runs(m) {
			return errors.New("it is running: call Kill first")
		}
		if m == Scheduler {
			return c.cluster.StartScheduler(ctx)
		}
		return c.cluster.StartStore(ctx, m.index())
	})
}

// Partition cuts the given members off from all other members, in both directions. Connections
// across the cut break, and new ones fail at once. Clients still reach every member.
//
// The scheduler counts as a member: Partition(1) isolates store 1 from the other stores and from
// the scheduler, and Partition(1, Scheduler) leaves the scheduler on the side of store 1. Cuts add
// up until Heal.
func (c *Cluster) Partition(side ...Member) {
	c.t.Helper()
	c.control(fmt.Sprintf("Partition(%v)", side), func(context.Context) error {
		if err := c.check(side...); err != nil {
			return err
		}
		if n := len(slices.Compact(slices.Sorted(slices.Values(side)))); n == 0 || n > c.stores {
			return errors.New("this cuts nothing: name the members of one side")
		}
		c.network.partition(side)
		return nil
	})
}

// Heal ends all partitions. The members connect again within about a second.
func (c *Cluster) Heal() {
	c.t.Helper()
	c.control("Heal", func(context.Context) error {
		c.network.heal()
		return nil
	})
}
