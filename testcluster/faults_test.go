package testcluster_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
)

// requireNoWrite gives a write time for an election. A slow machine cannot make it fail.
func requireNoWrite(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
	defer cancel()
	require.Error(t, c.Client().Put(ctx, []byte("lost"), nil))
}

func TestKillAndRestart(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Raw())
	first := c.Leader(key)
	c.Kill(first)
	second := c.Leader(key)
	require.NotEqual(t, first, second)
	raw.put(t, c, key, "two stores")

	c.Kill(second)
	requireNoWrite(t, c)

	c.Restart(first) // it has missed the write, and the majority now needs it
	require.Equal(t, "two stores", raw.get(t, c, key))
	raw.put(t, c, key, "again")
}

func TestAKilledMemberBreaksConnectionsAndKeepsItsPort(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Stores(1))
	txn.put(t, c, key, "1")
	before, err := net.Dial("tcp", c.Endpoint())
	require.NoError(t, err)
	defer before.Close()

	c.Kill(testcluster.Scheduler)
	require.NoError(t, before.SetDeadline(time.Now().Add(patience)))
	_, err = io.ReadAll(before)
	require.Error(t, err, "a reset, not an orderly end")
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
	_, err = net.Listen("tcp", c.Endpoint())
	require.Error(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	_, err = c.Client().Now(ctx)
	require.Error(t, err)
	require.EqualValues(t, 1, c.Leader(key))

	c.Restart(testcluster.Scheduler)
	require.Equal(t, "1", txn.get(t, c, key))
}

func TestKillsUnderLoadLoseNoAcknowledgedWrite(t *testing.T) {
	t.Parallel()
	for name, d := range map[string]data{"raw": raw, "transactions": txn} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := testcluster.Start(t)
			ctx, stop := context.WithCancel(t.Context())
			var writers sync.WaitGroup
			defer writers.Wait()
			defer stop()
			var count atomic.Int64
			var acknowledged sync.Map
			for w := range 8 {
				writers.Go(func() {
					for i := 0; ctx.Err() == nil; i++ {
						if k := fmt.Sprint(w, "-", i); d.write(ctx, c.Client(), []byte(k), []byte(k)) == nil {
							acknowledged.Store(k, nil)
							count.Add(1)
						}
					}
				})
			}
			progress := func() {
				from := count.Load()
				wait.Until(t, "the load goes on", func() bool { return count.Load() > from+50 })
			}
			for range 2 {
				progress()
				leader := c.Leader(key)
				c.Kill(leader)
				c.Restart(leader)
			}
			progress()
			stop()
			writers.Wait()
			for k := range acknowledged.Range {
				require.Equal(t, k, d.get(t, c, []byte(k.(string))))
			}
		})
	}
}

func TestAnIsolatedLeaderIsReplacedAndReturnsAfterHeal(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Raw())
	raw.put(t, c, key, "old")
	old := c.Leader(key)
	c.Partition(old)
	elected := c.Leader(key)
	require.NotEqual(t, old, elected)
	raw.put(t, c, key, "new")

	c.Kill(elected)
	requireNoWrite(t, c)

	c.Heal()
	require.Equal(t, "new", raw.get(t, c, key))
}

func TestCutsAddUpAndOutlastARestart(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Raw())
	raw.put(t, c, key, "1")
	leader := c.Leader(key)
	follower := leader%3 + 1
	c.Partition(follower, testcluster.Scheduler)
	c.Kill(follower)
	c.Restart(follower)
	raw.put(t, c, key, "2")

	c.Partition(leader)
	requireNoWrite(t, c)

	c.Heal()
	require.Equal(t, "2", raw.get(t, c, key))
}

// A store needs the scheduler for the cluster's first write.
func TestClientsReachASchedulerThatStoresDoNot(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Stores(1), testcluster.Raw())
	c.Partition(testcluster.Scheduler)
	requireNoWrite(t, c)
	kv, err := client.Dial(t.Context(), []string{c.Endpoint()}, nil, client.Options{})
	require.NoError(t, err)
	defer kv.Close()
	_, found, err := kv.Get(t.Context(), key)
	require.NoError(t, err)
	require.False(t, found)

	c.Heal()
	raw.put(t, c, key, "1")
}
