package server_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/proto/gcpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security/securitytest"
)

func TestFollowersForward(t *testing.T) {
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

	lead(t, servers[2], "s2")
	require.ErrorContains(t, second(exchange(tso, &pdpb.TsoRequest{Header: r.header, Count: 1})), "not leader")
}

// The leader sees a member's certificate, which has every right.
func TestForwardingRaisesNoRights(t *testing.T) {
	t.Parallel()
	ca, cs := securitytest.New(t), several(t, 2)
	for i := range cs {
		c := &cs[i]
		c.ClientURLs, c.PeerURLs = "https://127.0.0.1:0", strings.Replace(c.PeerURLs, "http:", "https:", 1)
		host, _, _ := strings.Cut(strings.TrimPrefix(c.PeerURLs, "https://"), ":")
		c.Security = ca.Write(t, t.TempDir(), "scheduler", -time.Hour, time.Hour, "127.0.0.1", host)
		c.Security.AdminCN, c.Security.PeerCN, c.Security.SchedulerCN = []string{"admin"}, []string{"store"}, []string{"scheduler"}
		c.Lease = 60
	}
	leader := start(t, cs[0])
	cs[1].Join = "https://" + leader.Addr()
	follower := start(t, cs[1])
	defer stopAll(leader, follower)
	require.Eventually(t, func() bool { return follower.ClusterID() != 0 }, time.Minute, time.Millisecond)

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
				require.Eventually(t, func() bool { return change() == nil }, time.Minute, 10*time.Millisecond)
			} else {
				rejected(t, http.StatusForbidden, "administrators", change)
			}
			conn, err := network.Dial(pair[0].Addr(), grpc.WithTransportCredentials(creds), grpc.WithDefaultCallOptions(codec.CallOption()))
			require.NoError(t, err)
			defer conn.Close()
			to := metadata.AppendToOutgoingContext(t.Context(), "pd-forwarded-host", pair[1].Addr())
			_, err = pdpb.NewPDClient(conn).AllocID(to, &pdpb.AllocIDRequest{Header: &pdpb.RequestHeader{ClusterId: leader.ClusterID()}})
			require.Equal(t, allowed.rpc, status.Code(err) != codes.PermissionDenied, "%s: %v", name, err)
		}
	}
}
