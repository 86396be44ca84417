package node

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// rawKeys returns the raw keys in the engine of each store.
func (c *cluster) rawKeys() (all [][]string) {
	for _, n := range c.nodes {
		view := n.engine.Snapshot()
		rows, keys := view.Iterator(engine.Raw, engine.IterOptions{KeyOnly: true}), []string{}
		for ok := rows.First(); ok; ok = rows.Next() {
			keys = append(keys, string(rows.Key()))
		}
		require.NoError(c.t, rows.Close())
		view.Close()
		all = append(all, keys)
	}
	return all
}

func TestExpiredValuesLeaveEveryReplica(t *testing.T) {
	c := newCluster(t)
	c.awaitReady()
	c.closeStores()
	for i := range c.configs {
		c.configs[i].GC.Poll = quantity.Duration(20 * time.Millisecond)
	}
	c.startStores()
	k := c.client()
	for key, ttl := range map[string]time.Duration{"brief": time.Second, "forever": 0, "long": time.Hour} {
		require.NoError(t, k.PutTTL(t.Context(), []byte(key), []byte("v"), ttl))
	}
	wait.Until(t, "the expired keys are gone", func() bool {
		return fmt.Sprint(c.rawKeys()) == "[[forever long] [forever long] [forever long]]"
	})
}

// The snapshot follows an announcement of the level, and its receiver has seen no put of the value.
func TestExpiredValueThatCameInASnapshot(t *testing.T) {
	c := newCluster(t)
	c.awaitReady()
	require.NoError(t, c.client().PutTTL(t.Context(), []byte("brief"), []byte("v"), time.Second))
	config := newConfig(t, c.server.Addr())
	config.GC.Poll = quantity.Duration(20 * time.Millisecond) // the others look much later
	fresh, err := Start(t.Context(), Options{Config: config})
	require.NoError(t, err)
	c.nodes = append(c.nodes, fresh)

	operators, region := admin.NewClient("http://"+c.server.Addr(), http.DefaultClient.Do), c.nodes[0].Store().Regions()[0].Id
	order := func(r admin.OperatorRequest) {
		wait.Until(t, r.Name, func() bool {
			_, _, err := operators.AddOperator(t.Context(), r)
			return err == nil
		})
	}
	order(admin.OperatorRequest{Name: "transfer-peer", Region: region, FromStore: c.nodes[0].StoreID(), ToStore: fresh.StoreID()})
	order(admin.OperatorRequest{Name: "transfer-leader", Region: region, ToStore: fresh.StoreID()})
	wait.Until(t, "the expired keys are gone", func() bool { return fmt.Sprint(c.rawKeys()[1:]) == "[[] [] []]" })
}
