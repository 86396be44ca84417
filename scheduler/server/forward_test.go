package server_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/keyspacepb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/proto/gcpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security/securitytest"
)

func TestFollowersForward(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	var servers []*server.Server
	for _, c := range steady(t) {
		c.StatusAddr = "127.0.0.1:0"
		servers = append(servers, start(t, c))
	}
	defer stopAll(servers...)
	elect(t, servers)
	leader, r := rigOf(t, servers[0]), rigOf(t, servers[1])
	region := leader.bootstrap(t)
	conn := dial(t, r.Addr())
	serving, err := healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{})
	require.NoError(t, err)
	require.Equal(t, healthpb.HealthCheckResponse_SERVING, serving.Status, "or clients do not forward through it")

	to := metadata.AppendToOutgoingContext(t.Context(), "pd-forwarded-host", "http://"+leader.Addr())
	toFollower := metadata.AppendToOutgoingContext(t.Context(), "pd-forwarded-host", "http://"+servers[2].Addr())
	for name, call := range unary(r) {
		if name != "QueryRegion" { // see below
			require.ErrorContains(t, second(call(t.Context(), r.header)), "not leader", name)
		}
		require.ErrorContains(t, second(call(toFollower, r.header)), "not leader", name)
		require.Equal(t, codes.FailedPrecondition, status.Code(second(call(to, &pdpb.RequestHeader{ClusterId: 1}))), name)
	}
	state := new(gcpb.StateResponse)
	require.NoError(t, conn.Invoke(to, gcpb.GetGCState, &gcpb.StateRequest{Header: r.header}, state))
	require.NotNil(t, state.State)
	loaded, err := keyspacepb.NewKeyspaceClient(conn).LoadKeyspace(to, &keyspacepb.LoadKeyspaceRequest{Header: r.header, Name: "orders"})
	require.NoError(t, err)
	require.Equal(t, pdpb.ErrorType_ENTRY_NOT_FOUND, loaded.Header.Error.GetType())
	tso, err := r.pd.Tso(to)
	require.NoError(t, err)
	for count := uint32(1); count < 4; count++ {
		resp, err := exchange(tso, &pdpb.TsoRequest{Header: r.header, Count: count})
		require.NoError(t, err)
		require.Equal(t, count, resp.Count)
	}
	beats, err := r.pd.RegionHeartbeat(to)
	require.NoError(t, err)
	require.NoError(t, beats.Send(&pdpb.RegionHeartbeatRequest{Header: r.header, Region: region, Leader: region.Peers[1], Term: 6}))
	require.NoError(t, beats.CloseSend())
	require.EqualError(t, second(beats.Recv()), "EOF")
	for _, ctx := range []context.Context{to, t.Context()} { // a client that reads from followers names no member
		query, err := r.pd.QueryRegion(ctx)
		require.NoError(t, err)
		found, err := exchange(query, &pdpb.QueryRegionRequest{Header: r.header, Ids: []uint64{region.Id}})
		require.NoError(t, err)
		require.Equal(t, region.Peers[1].Id, found.RegionsById[region.Id].Leader.Id)
	}

	web := network.HTTPClient(nil)
	defer web.CloseIdleConnections()
	for _, addr := range []string{r.Addr(), r.StatusAddr()} {
		_, _, err := admin.NewClient("http://"+addr, web.Do).Store(t.Context(), region.Peers[0].StoreId)
		require.NoError(t, err)
	}
	_, _, err = admin.NewClient("http://"+r.Addr(), func(req *http.Request) (*http.Response, error) {
		req.Header.Set("PD-Redirector", "s2")
		return web.Do(req)
	}).Store(t.Context(), region.Peers[0].StoreId)
	require.ErrorContains(t, err, "forwarded once already")

	t.Run("not a call whose role is unknown", func(t *testing.T) {
		require.Equal(t, codes.Unimplemented, status.Code(second(r.pd.SyncMaxTS(to, &pdpb.SyncMaxTSRequest{Header: r.header}))))
		require.Contains(t, metricsOf(t, r.Server), "/pdpb.PD/SyncMaxTS")
		require.False(t, strings.Contains(metricsOf(t, leader.Server), "/pdpb.PD/SyncMaxTS"), "the leader has counted it")
	})
	t.Run("within limits", func(t *testing.T) { checkForwardingLimits(to, t, r) })

	lead(t, servers[2], "s2")
	require.ErrorContains(t, second(exchange(tso, &pdpb.TsoRequest{Header: r.header, Count: 1})), "not leader")

	t.Run("a member that is down shows in the metrics", func(t *testing.T) {
		leader := rigOf(t, servers[2])
		leader.awaitHealthMetric(t, region, "1")
		stop(t, servers[0])
		leader.awaitHealthMetric(t, region, "0")
	})
}

// checkForwardingLimits takes a follower, and a context that names the leader.
func checkForwardingLimits(to context.Context, t *testing.T, r *rig) {
	to, cancel := context.WithCancel(to)
	defer cancel()
	call := func() error { return second(r.pd.AllocID(to, &pdpb.AllocIDRequest{Header: r.header})) }
	request := func() error { _, _, err := apiOf(t, r.Server).Stores(t.Context()); return err }
	stream := func() error { // it stays open
		tso, err := r.pd.Tso(to)
		require.NoError(t, err)
		_ = tso.Send(&pdpb.TsoRequest{Header: r.header, Count: 1}) // Recv returns the reason
		return second(tso.Recv())
	}
	require.NoError(t, stream())
	leave := server.Crowd(r.Server, 0)
	for _, try := range []func() error{call, request, stream} {
		assert.ErrorContains(t, try(), "too many calls are being forwarded")
	}
	leave()
	defer server.Crowd(r.Server, 1)()
	require.NoError(t, errors.Join(call(), request()), "idle streams take no room from calls")
}

func metricsOf(t require.TestingT, s *server.Server) string {
	web := network.HTTPClient(nil)
	defer web.CloseIdleConnections()
	resp, err := web.Get("http://" + s.StatusAddr() + "/metrics")
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return string(text)
}

// awaitHealthMetric reports for the only region and its stores, until they are healthy and the metric has a value.
func (r *rig) awaitHealthMetric(t *testing.T, region *metapb.Region, want string) {
	beats, err := r.pd.RegionHeartbeat(t.Context())
	require.NoError(t, err)
	wait.Passes(t, func(c *assert.CollectT) {
		require.NoError(c, beats.Send(&pdpb.RegionHeartbeatRequest{Header: r.header, Region: region, Leader: region.Peers[1], Term: 6}))
		for _, p := range region.Peers {
			stats := &pdpb.StoreStats{StoreId: p.StoreId, Capacity: 1 << 40, Available: 1 << 39}
			require.NoError(c, second(r.pd.StoreHeartbeat(t.Context(), &pdpb.StoreHeartbeatRequest{Header: r.header, Stats: stats})))
		}
		report := r.Health()
		require.True(c, report != nil && report.Healthy, "%+v", report)
		require.True(c, strings.Contains(metricsOf(c, r.Server), "\nflotilla_scheduler_healthy "+want+"\n"), "the metric is not %s", want)
	})
}

// The leader sees a member's certificate, which has every right.
func TestForwardingRaisesNoRights(t *testing.T) {
	t.Parallel()
	ca, cs := securitytest.New(t), several(t, 2)
	for i := range cs {
		c := &cs[i]
		secure(t, ca, c)
		c.Security.AdminCN, c.Security.PeerCN, c.Security.SchedulerCN = []string{"admin"}, []string{"store"}, []string{"scheduler"}
	}
	leader, follower := startSecurePair(t, cs)
	defer stopAll(leader, follower)

	for name, allowed := range map[string]struct{ http, rpc bool }{"client": {}, "store": {rpc: true}, "admin": {http: true}} {
		files := ca.Write(t, t.TempDir(), name, -time.Hour, time.Hour)
		web, err := files.HTTPClient(nil)
		require.NoError(t, err)
		defer web.CloseIdleConnections()
		creds, err := files.Credentials(nil)
		require.NoError(t, err)
		for _, pair := range [][2]*server.Server{{follower, leader}, {leader, follower}} { // either may lead by now
			change := func() error {
				return second(admin.NewClient("https://"+pair[0].Addr(), web.Do).SetPriority(t.Context(), "s0", 0))
			}
			if allowed.http {
				wait.Until(t, "the change succeeds", func() bool { return change() == nil })
			} else {
				rejected(t, http.StatusForbidden, "administrators", change)
			}
			conn, err := network.Dial(pair[0].Addr(), grpc.WithTransportCredentials(creds), grpc.WithDefaultCallOptions(codec.CallOption()))
			require.NoError(t, err)
			defer conn.Close()
			to := metadata.AppendToOutgoingContext(t.Context(), "pd-forwarded-host", pair[1].Addr())
			_, err = pdpb.NewPDClient(conn).AllocID(to, &pdpb.AllocIDRequest{Header: &pdpb.RequestHeader{ClusterId: leader.ClusterID()}})
			require.Equal(t, allowed.rpc, status.Code(err) != codes.PermissionDenied, "%s: %v", name, err)
			_, err = keyspacepb.NewKeyspaceClient(conn).UpdateKeyspaceState(to, new(keyspacepb.UpdateKeyspaceStateRequest))
			require.Equal(t, allowed.http, status.Code(err) != codes.PermissionDenied, "%s: %v", name, err)
		}
	}
}

// Without cert-scheduler-cn, the leader takes a follower for a client.
func TestCallsThroughAnUnlistedMemberMayBeRetried(t *testing.T) {
	t.Parallel()
	ca, cs := securitytest.New(t), several(t, 2)
	for i := range cs {
		secure(t, ca, &cs[i])
		cs[i].Security.PeerCN, cs[i].Security.GatewayCN = []string{"store"}, []string{"gateway"}
	}
	leader, follower := startSecurePair(t, cs)
	defer stopAll(leader, follower)

	to := metadata.AppendToOutgoingContext(t.Context(), "pd-forwarded-host", leader.Addr())
	for name, method := range map[string]string{"store": "/pdpb.PD/AllocID", "gateway": "/flotilla.Scheduler/GetCatalog"} {
		files := ca.Write(t, t.TempDir(), name, -time.Hour, time.Hour)
		creds, err := files.Credentials(nil)
		require.NoError(t, err)
		conn, err := network.Dial(follower.Addr(), grpc.WithTransportCredentials(creds))
		require.NoError(t, err)
		defer conn.Close()

		req := new(pdpb.GetClusterConfigRequest)
		extpb.GetClusterConfigRequest(req).AddLevel(feature.Newest) // an older gateway is rejected first
		err = conn.Invoke(to, method, req, new(pdpb.AllocIDResponse))
		require.Equal(t, codes.Unavailable, status.Code(err), "%s: %v", name, err)
		require.ErrorContains(t, err, "cert-scheduler-cn")
	}
}

func secure(t *testing.T, ca *securitytest.Authority, c *server.Config) {
	c.ClientURLs, c.PeerURLs = "https://127.0.0.1:0", strings.Replace(c.PeerURLs, "http:", "https:", 1)
	host, _, _ := strings.Cut(strings.TrimPrefix(c.PeerURLs, "https://"), ":")
	c.Security = ca.Write(t, t.TempDir(), "scheduler", -time.Hour, time.Hour, "127.0.0.1", host)
	c.Lease = 60
}

func startSecurePair(t *testing.T, cs []server.Config) (leader, follower *server.Server) {
	leader = start(t, cs[0])
	cs[1].Join = "https://" + leader.Addr()
	follower = start(t, cs[1])
	wait.Until(t, "the follower has joined", func() bool { return follower.ClusterID() != 0 })
	return leader, follower
}
