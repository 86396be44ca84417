package client_test

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/testcluster"
)

// site is a cluster whose role a test changes, without a follower. Its key "site" has its name.
type site struct {
	*testcluster.Cluster
	t         *testing.T
	scheduler *scheduler.Client
	api       *admin.Client
}

func newSite(t *testing.T, cluster *testcluster.Cluster, name string) *site {
	s := &site{Cluster: cluster, t: t}
	require.NoError(t, s.Client().Put(t.Context(), []byte("site"), []byte(name)))

	var err error
	s.scheduler, err = scheduler.New(t.Context(), []string{s.Endpoint()}, scheduler.Options{})
	require.NoError(t, err)
	t.Cleanup(s.scheduler.Close)

	web := network.HTTPClient(nil)
	t.Cleanup(web.CloseIdleConnections)
	s.api = admin.NewClient("http://"+s.Endpoint(), web.Do)
	return s
}

// startPair returns a site that serves, and a demoted one.
func startPair(t *testing.T) (ctx context.Context, east, west *site) {
	east = newSite(t, testcluster.Start(t, testcluster.Stores(1)), "east")
	west = newSite(t, testcluster.Start(t, testcluster.Stores(1)), "west")
	west.do(standby.Request{Action: standby.Demote})

	ctx, cancel := context.WithTimeout(t.Context(), wait.Deadline)
	t.Cleanup(cancel)
	return ctx, east, west
}

func (s *site) do(requests ...standby.Request) {
	s.t.Helper()
	for _, req := range requests {
		_, err := s.api.Do(s.t.Context(), http.MethodPost, standby.Route, req, new(standby.Response))
		require.NoError(s.t, err, req.Action)
	}
}

func (s *site) demote() { s.do(standby.Request{Action: standby.Demote}) }

func (s *site) role() keyspace.Standby {
	catalog, err := s.scheduler.Catalog(s.t.Context())
	require.NoError(s.t, err)
	return catalog.Standby
}

// promote takes a demoted site through a load that changes no key, and through a promotion.
func (s *site) promote(source *site, rehearsal bool) {
	s.t.Helper()
	now, err := s.Client().Now(s.t.Context())
	require.NoError(s.t, err)
	at := keyspace.Position{Cluster: source.scheduler.ClusterID(), At: uint64(now), Load: true}
	s.do(
		standby.Request{Action: standby.Reload, Empty: true},
		standby.Request{Action: standby.Acquire, Follower: 1},
		standby.Request{Action: standby.Begin, Follower: 1, Position: at},
		standby.Request{Action: standby.Commit, Follower: 1, Position: at},
		standby.Request{Action: standby.Promote, Rehearsal: rehearsal},
		standby.Request{Action: standby.Seal, Follower: 1},
		standby.Request{Action: standby.Open, Follower: 1, Rehearsal: rehearsal},
	)
}

// switchTo is a planned switch, after which s knows its successor.
func (s *site) switchTo(other *site) {
	s.t.Helper()
	s.demote()
	other.promote(s, false)
	s.do(standby.Request{Action: standby.Yield, Successor: other.role().Promotion})
}

func dialPair(ctx context.Context, own, other *site, o client.Options) *client.Client {
	own.t.Helper()
	o.OtherSite = []string{other.Endpoint()}
	c, err := client.Dial(ctx, []string{own.Endpoint()}, nil, o)
	require.NoError(own.t, err)
	own.t.Cleanup(c.Close)
	return c
}

func siteOf(ctx context.Context, t *testing.T, c *client.Client) string {
	t.Helper()
	name, _, err := c.Get(ctx, []byte("site"))
	require.NoError(t, err)
	return string(name)
}

// blackHole can drop all that a client sends on its present connections to stores.
type blackHole struct {
	opened, dropsUpTo atomic.Int64 // connections are numbered from 1
	dropped           atomic.Int64 // bytes
}

func (b *blackHole) options() client.Options {
	return client.Options{DialOptions: []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err != nil {
			return nil, err
		}
		return droppingConn{conn, b, b.opened.Add(1)}, nil
	})}}
}

func (b *blackHole) begin() { b.dropsUpTo.Store(b.opened.Load()) }

type droppingConn struct {
	net.Conn
	hole   *blackHole
	number int64
}

func (c droppingConn) Write(p []byte) (int, error) {
	if c.number > c.hole.dropsUpTo.Load() {
		return c.Conn.Write(p)
	}
	c.hole.dropped.Add(int64(len(p)))
	return len(p), nil
}
