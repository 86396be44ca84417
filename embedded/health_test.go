package embedded_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// startHealthy starts a cluster that balances only when it is told to, and waits until it is healthy.
func startHealthy(t *testing.T, stores int, dial func(context.Context, string) (net.Conn, error)) (*embedded.Cluster, *admin.Client) {
	t.Helper()
	c, err := embedded.Start(t.Context(), embedded.Options{
		Dir: t.TempDir(), Stores: stores, Engine: "pebble",
		AdjustScheduler: func(o *server.Options) {
			o.Host = server.Host{NoSync: true, Dial: dial}
			o.Config.Lease = server.MaxLease
			o.Config.Schedule.NoBalancing()
		},
		AdjustStore: func(_ int, o *node.Options) { makeSmall(&o.Config) },
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close(context.Background())) })
	awaitHealth(t, c, "all stores are up", func(r *health.Report) bool { return r.Healthy && r.Counts.Stores == stores })
	return c, admin.NewClient("http://"+c.Endpoint(), http.DefaultClient.Do)
}

func makeSmall(c *node.Config) {
	c.Storage.ReserveSpace, c.RaftLog.TargetFileSize = 0, 4<<20
}

func awaitHealth(t *testing.T, c *embedded.Cluster, what string, is func(*health.Report) bool) {
	t.Helper()
	wait.Passes(t, func(t *assert.CollectT) {
		r := c.Scheduler().Health()
		require.True(t, is(r), "%s: %+v", what, r)
	})
}

// Some states last for one tick of a store, so the test polls more often than a monitor would.
func TestOrdinaryChangesRaiseNoAlarm(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	c, api := startHealthy(t, 3, nil)
	ctx, stop := context.WithCancel(t.Context())
	var polling sync.WaitGroup
	defer polling.Wait()
	defer stop()
	polling.Go(func() {
		every, last := time.NewTicker(10*time.Millisecond), ""
		defer every.Stop()
		for ; ctx.Err() == nil; <-every.C {
			if r := c.Scheduler().Health(); !r.Healthy && r.Summary != last {
				t.Errorf("%s: %+v", r.Summary, r.Marked)
				last = r.Summary
			}
		}
	})
	set := func(values map[string]any) {
		_, err := api.ChangeSettings(ctx, values)
		require.NoError(t, err)
	}

	const parts = 6
	var keys []string
	for i := range parts - 1 {
		keys = append(keys, fmt.Sprintf("%02x", 'a'+i))
	}
	var regions []uint64
	wait.Passes(t, func(t *assert.CollectT) {
		split, _, err := api.SplitRegions(ctx, keys)
		require.NoError(t, err)
		require.Len(t, split.Regions, len(keys))
		regions = split.Regions
	})

	config := node.DefaultConfig()
	makeSmall(&config)
	config.Storage.DataDir, config.Storage.Engine, config.PD.Endpoints = t.TempDir(), "pebble", c.Endpoints()
	config.Server.Addr, config.Server.StatusAddr = "127.0.0.1:0", ""
	joined, err := node.Start(ctx, node.Options{Config: config})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, joined.Kill(context.Background())) })
	awaitHealth(t, c, "the new store has reported", func(r *health.Report) bool {
		return len(r.Stores) == 4 && r.Stores[3].HeardAgo != "never"
	})

	_, _, err = api.ScatterRegions(ctx, regions)
	require.NoError(t, err)
	wait.Passes(t, func(t *assert.CollectT) {
		running, _, err := api.Operators(ctx)
		require.NoError(t, err)
		require.Empty(t, running)
	})

	set(map[string]any{"schedule.leader-schedule-limit": 16})
	_, _, err = api.RemoveStore(ctx, c.Scheduler().Health().Stores[0].ID)
	require.NoError(t, err)
	awaitHealth(t, c, "the new store has filled, and the old one has left", func(r *health.Report) bool {
		return len(r.Stores) == 3 && r.Stores[2].Regions == parts
	})

	set(map[string]any{"schedule.merge-schedule-limit": 8, "schedule.split-merge-interval": "0s", "schedule.region-rest-time": "0s"})
	awaitHealth(t, c, "half of the regions have merged", func(r *health.Report) bool { return r.Counts.Regions <= parts/2 })
}

// A store is silent only until it counts as disconnected, so the probe has found it.
func TestKilledStoresAreReportedEarly(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	probed := make(map[string]*atomic.Int64)
	var mu sync.Mutex
	reads := func(addr string) *atomic.Int64 {
		mu.Lock()
		defer mu.Unlock()
		if probed[addr] == nil {
			probed[addr] = new(atomic.Int64)
		}
		return probed[addr]
	}
	c, api := startHealthy(t, 3, func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		return &countedConn{conn, reads(addr)}, err
	})
	stores := c.Scheduler().Health().Stores
	for _, s := range stores {
		wait.Until(t, "the store is probed again", func() bool { return reads(s.Addr).Load() > firstProbeReads })
	}

	require.NoError(t, c.KillStore(t.Context(), 2))
	awaitHealth(t, c, "one store does not answer", func(r *health.Report) bool {
		return r.Stores[2].State == health.Silent && r.Stores[2].RepairIn != "" && r.Counts.Short == 1
	})
	e, _, err := api.Explain(t.Context(), "store", fmt.Sprint(stores[2].ID))
	require.NoError(t, err)
	require.Regexp(t, "does not answer.*it has no traffic.*its repair is due in", strings.Join(e.State, ". "))

	require.NoError(t, c.KillStore(t.Context(), 1))
	awaitHealth(t, c, "the majority is lost", func(r *health.Report) bool {
		return r.Stores[1].State == health.Silent && r.Counts.WithoutMajority == 1
	})

	require.NoError(t, c.StartStore(t.Context(), 1))
	require.NoError(t, c.StartStore(t.Context(), 2))
	awaitHealth(t, c, "both are back", func(r *health.Report) bool { return r.Healthy })
}

// firstProbeReads is more than a connection and its first probe take.
const firstProbeReads = 8

// countedConn counts its reads.
type countedConn struct {
	net.Conn
	reads *atomic.Int64
}

func (c *countedConn) Read(p []byte) (int, error) {
	c.reads.Add(1)
	return c.Conn.Read(p)
}
