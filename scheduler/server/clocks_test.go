package server_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// slack is far above the delays of a busy machine, and far below the errors of the tests' clocks.
const slack = 10 * time.Minute

func timestampTime(t *testing.T, c *client.Client) time.Time {
	t.Helper()
	physical, _, err := c.GetTS(t.Context())
	require.NoError(t, err)
	return time.UnixMilli(physical)
}

func clientOf(t *testing.T, servers ...*server.Server) *client.Client {
	t.Helper()
	var addrs []string
	for _, s := range servers {
		addrs = append(addrs, s.Addr())
	}
	c, err := client.New(t.Context(), addrs, client.Options{})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

func TestTimestampsFollowMostSchedulers(t *testing.T) {
	testlength.SkipIfShort(t)
	if runtime.GOOS != "linux" {
		t.Skip("SKIPPED: the hosts need several loopback addresses")
	}
	t.Parallel()

	clocks := []*skewed{skew(0), skew(0), skew(2 * time.Hour)}
	var servers []*server.Server
	for i, c := range three(t) {
		c.ClientURLs = fmt.Sprintf("http://127.3.0.%d:0", i+1)
		servers = append(servers, startOn(t, c, server.Host{Clock: clocks[i]}))
	}
	defer stopAll(servers...)
	wait.Until(t, "a member leads", func() bool { return slices.ContainsFunc(servers, (*server.Server).Leading) })
	c := clientOf(t, servers...)

	// The member is elected with a wrong date, and hands over in spite of its priority.
	wait.Passes(t, func(collect *assert.CollectT) {
		_, err := apiOf(t, servers[0]).SetPriority(t.Context(), "s2", 7)
		require.NoError(collect, err)
	})
	lead(t, servers[2], "s2")
	require.WithinDuration(t, time.Now(), timestampTime(t, c), slack)
	wait.Until(t, "another member leads", func() bool { return servers[0].Leading() || servers[1].Leading() })

	// The leader's date jumps. No majority agrees, because the third member is wrong too.
	lead(t, servers[0], "s0")
	clocks[0].by.Store(int64(5 * time.Hour))
	require.WithinDuration(t, time.Now(), timestampTime(t, c), slack)

	// Timestamps keep moving while the leader's date is behind.
	clocks[0].by.Store(int64(-5 * time.Hour))
	before := timestampTime(t, c)
	wait.Until(t, "timestamps move", func() bool { return timestampTime(t, c).After(before) })

	clocks[0].by.Store(int64(8 * time.Hour))
	clocks[1].by.Store(int64(8 * time.Hour))
	wait.Until(t, "timestamps follow the majority", func() bool { return time.Until(timestampTime(t, c)) > 7*time.Hour })
}

// The scheduler has one host, and the invented stores share another.
// After an outage, nothing tells which of two hosts is right. Timestamps take the earlier date, so
// deadlines must count from the later one.
func TestDeadlinesCountFromTheLatestDateAfterAGuess(t *testing.T) {
	t.Parallel()
	conf, clock := config(t.TempDir()), skew(0)
	r := rigOf(t, startOn(t, conf, server.Host{Clock: clock}))
	store := r.bootstrap(t).Peers[0].StoreId
	heartbeatAhead(t, r, store, 0)

	stop(t, r.Server)
	clock.by.Store(int64(24 * time.Hour))
	r = rigOf(t, startOn(t, conf, server.Host{Clock: clock}))
	heartbeatAhead(t, r, store, 48*time.Hour)

	c := clientOf(t, r.Server)
	require.WithinDuration(t, clock.Now(), timestampTime(t, c), slack)
	_, err := c.GetClusterConfig(t.Context())
	require.NoError(t, err)
	require.WithinDuration(t, time.Now().Add(48*time.Hour), c.Clock().DeadlineBase(clock.Now()), slack)
}

// heartbeatAhead sends the heartbeat of a store whose date is ahead of the machine's.
func heartbeatAhead(t *testing.T, r *rig, store uint64, ahead time.Duration) {
	stats := &pdpb.StoreStats{StoreId: store}
	extpb.StoreStats(stats).AddVitals(extpb.Vitals{Clock: time.Now().Add(ahead)})
	resp, err := r.pd.StoreHeartbeat(t.Context(), &pdpb.StoreHeartbeatRequest{Header: r.header, Stats: stats})
	require.NoError(t, err)
	require.Nil(t, resp.Header.Error)
}

func TestASingleSchedulerComparesItsDateWithTheStores(t *testing.T) {
	t.Parallel()
	conf, clock := config(t.TempDir()), skew(0)
	r := rigOf(t, startOn(t, conf, server.Host{Clock: clock}))
	store := r.bootstrap(t).Peers[0].StoreId
	heartbeat := func(ahead time.Duration) { heartbeatAhead(t, r, store, ahead) }

	heartbeat(0)
	clock.by.Store(int64(2 * time.Hour))
	heartbeat(0)
	require.WithinDuration(t, time.Now(), timestampTime(t, clientOf(t, r.Server)), slack)

	stop(t, r.Server)
	r = rigOf(t, startOn(t, conf, server.Host{Clock: clock}))
	c := clientOf(t, r.Server)
	require.WithinDuration(t, time.Now(), timestampTime(t, c), slack, "no store has confirmed the date")

	// Now both hosts agree, and the client's own date is the one that is wrong.
	heartbeat(2 * time.Hour)
	require.WithinDuration(t, clock.Now(), timestampTime(t, c), slack)
	wait.Passes(t, func(collect *assert.CollectT) {
		catalog, err := c.Catalog(t.Context())
		require.NoError(collect, err)
		require.WithinDuration(collect, clock.Now(), catalog.ClusterTime(time.Now()), slack, "the time by which tokens expire")
	})
}
