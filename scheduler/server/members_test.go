package server_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// several returns the configurations of n members that do not know each other.
func several(t *testing.T, n int) (cs []server.Config) {
	t.Helper()
	host := "127.0.0.1"
	if runtime.GOOS == "linux" { // no other listener takes a port of this address before its member starts
		host = fmt.Sprintf("127.1.%d.%d", rand.IntN(255), 1+rand.IntN(254))
	}
	for i := range n {
		l, err := net.Listen("tcp", host+":0")
		require.NoError(t, err)
		defer l.Close()
		c := config(t.TempDir())
		c.Name, c.PeerURLs, c.Lease = fmt.Sprintf("s%d", i), "http://"+l.Addr().String(), 3
		c.TickInterval, c.ElectionInterval = quantity.Duration(20*time.Millisecond), quantity.Duration(300*time.Millisecond)
		cs = append(cs, c)
	}
	return cs
}

// three configurations of one cluster.
func three(t *testing.T) []server.Config {
	t.Helper()
	cs, names := several(t, 3), []string(nil)
	for _, c := range cs {
		names = append(names, c.Name+"="+c.PeerURLs)
	}
	for i := range cs {
		cs[i].InitialCluster = strings.Join(names, ",")
	}
	return cs
}

// startAll starts members that stop together at the end of the test, and returns their addresses.
func startAll(t *testing.T, cs []server.Config) (servers []*server.Server, endpoints []string) {
	t.Helper()
	for _, c := range cs {
		s := start(t, c)
		servers, endpoints = append(servers, s), append(endpoints, s.Addr())
	}
	t.Cleanup(func() { stopAll(servers...) })
	return servers, endpoints
}

// Nothing in the log of a member looks like a failure when it stops in order.
func TestACleanStopIsNoFailure(t *testing.T) {
	c := three(t)[0]
	c.InitialCluster = ""
	var log strings.Builder
	level := new(slog.LevelVar)
	level.Set(slog.LevelError + 1) // a first start has its warnings
	s, err := server.Start(t.Context(), server.Options{Config: c, Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: level}))})
	require.NoError(t, err)
	require.NoError(t, s.AwaitLeading(t.Context()))
	level.Set(slog.LevelWarn)
	stop(t, s)
	require.Empty(t, log.String())
}

// One of three leads, the others say so; when it goes another takes over, above
// every id and timestamp that was given.
func TestThreeMembers(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	servers, endpoints := startAll(t, three(t))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c, err := client.New(ctx, endpoints, client.Options{})
	require.NoError(t, err)
	defer c.Close()
	id, err := c.AllocID(ctx, 1)
	require.NoError(t, err)
	physical, logical, err := c.GetTS(ctx)
	require.NoError(t, err)

	var leader *server.Server
	pds := []pdpb.PDClient{dialPD(t, endpoints[0]), dialPD(t, endpoints[1]), dialPD(t, endpoints[2])}
	wait.Passes(t, func(t *assert.CollectT) { // on a slow machine the leader may change meanwhile
		leader = nil
		for i, s := range servers {
			if s.Leading() {
				require.Nil(t, leader, "one leads")
				leader = s
				continue
			}
			resp, err := pds[i].GetMembers(ctx, &pdpb.GetMembersRequest{})
			require.NoError(t, err)
			require.Len(t, resp.Members, 3)
			require.Len(t, resp.GetLeader().GetClientUrls(), 1, "a follower knows the leader")
			_, err = pds[i].AllocID(ctx, &pdpb.AllocIDRequest{Header: &pdpb.RequestHeader{ClusterId: c.ClusterID()}})
			require.Equal(t, codes.Unavailable, status.Code(err))
			require.ErrorContains(t, err, "not leader")
		}
		require.NotNil(t, leader)
	})
	stop(t, leader)
	next, err := c.AllocID(ctx, 1)
	require.NoError(t, err)
	require.Greater(t, next, id)
	p, l, err := c.GetTS(ctx)
	require.NoError(t, err)
	require.Greater(t, p<<18|l, physical<<18|logical)
}
