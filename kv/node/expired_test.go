package node

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/quantity"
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
	t.Parallel()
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
	require.Eventually(t, func() bool {
		return fmt.Sprint(c.rawKeys()) == "[[forever long] [forever long] [forever long]]"
	}, patience, 5*time.Millisecond)
	for _, config := range c.configs {
		require.True(t, marked(t, config.Storage.DataDir))
	}
}
