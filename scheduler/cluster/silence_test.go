package cluster_test

import (
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// movedClock is a clock that a test sets.
type movedClock struct {
	env.Env
	now time.Time
}

func (c *movedClock) Now() time.Time { return c.now }

// withClock is like bootstrapped, for a test that moves the time.
func withClock(t *testing.T) (*cluster.Cluster, *movedClock) {
	t.Helper()
	kv, clock := storage.NewMemory(), &movedClock{env.NewVirtual(start, 1), start}
	bootstrapped(t, kv)
	c, err := cluster.Load(t.Context(), options(kv, clock))
	require.NoError(t, err)
	return c, clock
}

func TestAStoreThatDoesNotAnswer(t *testing.T) {
	c, clock := withClock(t)
	answers := func() bool { return c.View().Store(1).Answers(clock.now) }
	heartbeat := func() {
		_, err := c.StoreHeartbeat(&pdpb.StoreStats{StoreId: 1})
		require.NoError(t, err)
	}
	require.True(t, answers())

	c.SetAnswering(1, false)
	require.False(t, answers())
	require.Equal(t, cluster.Up, c.View().Health(1), "PD's state follows the heartbeats alone")
	heartbeat()
	require.False(t, answers(), "the heartbeat may be older than the probe")
	clock.now = clock.now.Add(2 * time.Second)
	heartbeat()
	require.True(t, answers())

	c.SetAnswering(1, false)
	c.SetAnswering(1, true)
	require.True(t, answers())

	c.SetAnswering(1, false)
	require.NoError(t, c.PutStore(t.Context(), store(1)))
	require.True(t, answers(), "it has restarted")

	clock.now = clock.now.Add(cluster.DisconnectedAfter + time.Second)
	require.False(t, answers())
	c.SetAnswering(99, false)
	require.Len(t, c.Stores(), replicas)
}
