package trial

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/process"
)

// Run kills a leader, cuts one off, kills all stores, and then judges the clients. It splits a region
// at the start and during each of the first two faults; the keys have the form of region bounds.
func (c *Trial) Run(splits [3]string, clients ...Clients) {
	c.clients = clients
	c.split(splits[0])
	for _, fault := range c.t.Rand().Perm(2) {
		victim := c.awaitRegion("a leader", func(r process.Region) bool { return r.Leads })
		if fault == 0 {
			c.kill(victim)
			c.awaitWrites()
			c.split(splits[1]) // the victim misses it, and learns of it from a snapshot
			c.awaitCompaction()
		} else {
			c.cut(victim)
			c.awaitWrites()
			c.split(splits[2])
		}
		c.mend()
	}
	c.kill(0, 1, 2)
	c.mend()
	c.awaitWrites()
	c.stopClients()

	for _, group := range clients {
		group.Check()
	}
	c.failIfExited(c.Exited())
}

func (c *Trial) stopClients() {
	for _, group := range c.clients {
		group.Stop()
	}
}

func (c *Trial) awaitWrites() {
	for _, group := range c.clients {
		c.Await("more acknowledged writes", group.Progress)
	}
}

// awaitCompaction waits until a leader has dropped entries that are committed from now on, so that
// a store that is away needs a snapshot.
func (c *Trial) awaitCompaction() {
	committed := map[uint64]uint64{} // by peer, at the first look
	c.awaitRegion("a leader to compact its log", func(r process.Region) bool {
		committed[r.Peer] = cmp.Or(committed[r.Peer], r.Committed)
		return r.Leads && r.First > committed[r.Peer]+1
	})
}

func (c *Trial) split(key string) {
	shown := key
	if user, encoded := mvcc.DecodeKey([]byte(key)); encoded {
		shown = string(user)
	}
	c.Await(fmt.Sprintf("a split at %q", shown), func(ctx context.Context) error {
		done, _, err := c.Admin.SplitRegions(ctx, []string{hex.EncodeToString([]byte(key))})
		if err == nil && done.Percent < 100 {
			err = errors.New("the scheduler has not heard of it")
		}
		return err
	})
}

// awaitRegion waits until some store has a replica like that, and returns its place in Stores.
func (c *Trial) awaitRegion(what string, like func(process.Region) bool) (place int) {
	c.Await(what, func(ctx context.Context) error {
		for _, place = range c.t.Rand().Perm(len(c.Stores)) {
			status, _ := c.Stores[place].StoreStatus(ctx) // without an answer it has no regions
			if slices.ContainsFunc(status.Regions, like) {
				return nil
			}
		}
		return errors.New("no store shows one")
	})
	return place
}

func (c *Trial) kill(places ...int) {
	for _, place := range places {
		c.logf("--- kill -9 %s", c.Stores[place].Name)
		if err := c.Stores[place].Kill(); err != nil {
			c.t.Slowf("%v", err)
		}
	}
}

// cut separates a store from the other stores. Clients and the scheduler still reach it.
func (c *Trial) cut(place int) {
	c.logf("--- %s is cut off from the other stores", c.Stores[place].Name)
	for other := range c.Stores {
		if other != place {
			c.Network.Link(place, other).Break()
			c.Network.Link(other, place).Hold()
		}
	}
}

// mend ends all faults, and waits until the cluster has recovered.
func (c *Trial) mend() {
	c.logf("--- the network is whole, and all stores run")
	c.Network.Heal()
	for _, store := range c.Stores {
		select {
		case <-store.Ended():
			c.failIfExited(store.Exited())
			if err := store.Restart(); err != nil {
				c.t.Slowf("%v", err)
			}
		default:
		}
	}
	c.Await("all replicas to catch up", c.WaitCaughtUp)
}
