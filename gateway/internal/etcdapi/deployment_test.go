package etcdapi_test

import (
	"context"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/testcluster"
)

// deployment is a cluster with two gateways that serve one keyspace.
type deployment struct {
	t       *testing.T
	ctx     context.Context
	cluster *testcluster.Cluster
	kv      *client.Client // in the keyspace
	memory  int64          // of each further gateway, or 0 for the default

	gateways []*gateway.Server
	clients  []*clientv3.Client // one for each gateway
}

func deploy(t *testing.T) *deployment {
	d := deployWithoutGateways(t)
	d.addGateway()
	d.addGateway()
	return d
}

func deployWithoutGateways(t *testing.T) *deployment {
	const name = "etcd"
	d := &deployment{t: t, ctx: t.Context(), cluster: testcluster.Start(t, testcluster.Stores(1))}

	web := network.HTTPClient(nil)
	defer web.CloseIdleConnections()
	api := keyspaceadmin.New(admin.NewClient("http://"+d.cluster.Endpoint(), web.Do))
	request := keyspaceadmin.CreateRequest{Name: name, Kind: "transactional", Config: map[string]string{"api": "etcd"}}
	d.cluster.SplitTxn()
	wait.NoError(t, "the keyspace is created", func() error {
		_, _, err := api.Create(d.ctx, request)
		return err
	})
	d.kv = d.cluster.Keyspace(name)
	require.NoError(t, etcdstore.Create(d.ctx, d.kv))
	return d
}

func (d *deployment) addGateway(options ...grpc.DialOption) {
	server, err := gateway.Start(d.ctx, gateway.Options{
		Addr: "127.0.0.1:0", Schedulers: []string{d.cluster.Endpoint()}, Timeout: time.Minute, Memory: d.memory,
		Etcd: []gateway.EtcdEndpoint{{Keyspace: "etcd", Addr: "127.0.0.1:0"}}, Client: client.Options{DialOptions: options},
	})
	require.NoError(d.t, err)
	d.t.Cleanup(server.Close)
	d.gateways, d.clients = append(d.gateways, server), append(d.clients, connect(d.t, server.EtcdAddr("etcd")))
}

// connect returns a client once the endpoint serves reads.
func connect(t *testing.T, addr string) *clientv3.Client {
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{addr}, Logger: zap.NewNop()})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })

	wait.NoError(t, "the endpoint is ready", func() error {
		_, err := c.Get(t.Context(), "a")
		return err
	})
	return c
}

func startEtcd(t *testing.T) *grpc.ClientConn {
	config := embed.NewConfig()
	config.Dir, config.UnsafeNoFsync = t.TempDir(), true
	config.TickMs, config.ElectionMs, config.EnableGRPCGateway = 10, 50, false
	config.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	config.ListenPeerUrls, config.ListenClientUrls = nil, []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}

	server, err := embed.StartEtcd(config)
	require.NoError(t, err)
	t.Cleanup(server.Close)
	return connect(t, server.Clients[0].Addr().String()).ActiveConnection()
}
