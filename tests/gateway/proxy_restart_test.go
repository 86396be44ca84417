package gateway

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc/codes"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/rig"
)

// proxiedSite is a cluster with two gateways. One proxy is in front of their own ports, and another
// in front of those for the keyspace k8s. With TLS, its clients have the token of the user shop.
type proxiedSite struct {
	t        *testing.T
	file     proxyFile
	client   connector
	tls      *tls.Config // nil without TLS
	secret   string
	options  [2]gateway.Options
	gateways [2]*gateway.Server

	ownProxy, etcdProxy string
}

func startProxiedSite(t *testing.T, file proxyFile) *proxiedSite {
	s := &proxiedSite{t: t, file: file}
	var shared gateway.Options
	var certs string

	if file.tls {
		c := startTokenCluster(t)
		createEtcdKeyspace(t, c.As("admin"), "k8s")
		c.change(t, c.access.Grant, accessadmin.Request{Grants: []accessadmin.Grant{{User: "shop", Right: "write", Keyspace: "k8s"}}})
		holder := c.bearer(t, c.addToken(t, "proxied", accessadmin.TokenOptions{User: "shop", Keyspace: "orders"}).Secret)
		s.client, s.tls, s.secret = holder, holder.tls, holder.secret

		certs = filepath.Join(string(c.Certs), "gateway")
		shared.Schedulers, shared.TLS = c.Endpoints(), new(authority.Files(certs))
	} else {
		shared.Schedulers = rig.Start(t, rig.Options{}).Endpoints()
		admin := rig.Plaintext(t, shared.Schedulers...)
		createEtcdKeyspace(t, admin, "k8s")
		s.client = admin
	}

	for i := range s.options {
		s.options[i] = shared
		s.options[i].Addr, s.options[i].Etcd = unusedAddr(t), []gateway.EtcdEndpoint{{Keyspace: "k8s", Addr: unusedAddr(t)}}
		s.startGateway(i)
	}
	s.ownProxy, _ = file.start(t, certs, s.options[0].Addr, s.options[1].Addr)
	s.etcdProxy, _ = file.start(t, certs, s.options[0].Etcd[0].Addr, s.options[1].Etcd[0].Addr)
	return s
}

// startGateway returns when the gateway is ready, as a rolling restart must.
func (s *proxiedSite) startGateway(i int) {
	g, err := gateway.Start(s.t.Context(), s.options[i])
	require.NoError(s.t, err)
	s.t.Cleanup(g.Close)
	s.gateways[i] = g

	web := s.client.HTTP()
	for _, addr := range []string{g.Addr(), g.EtcdAddr("k8s")} {
		wait.Until(s.t, "the gateway is ready", func() bool {
			resp, err := web.Get(s.file.url(addr) + "/serving")
			return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
		})
	}
}

// connect returns a user with new connections.
func (s *proxiedSite) connect(addr string) *etcdUser {
	return newEtcdUser(s.t, s.client.Dial(addr), s.client.HTTP(), s.file.url(addr))
}

// etcdClient returns etcd's own client, which logs in with the token.
func (s *proxiedSite) etcdClient() *clientv3.Client {
	c, err := clientv3.New(clientv3.Config{
		Endpoints: []string{s.file.url(s.etcdProxy)}, TLS: s.tls.Clone(), Username: "shop", Password: s.secret,
		DialTimeout: wait.Deadline, Logger: zap.NewNop(),
	})
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = c.Close() })
	return c
}

// renewInJSON renews a lease until ctx ends. Like Patroni, it accepts only the errors that mean to
// try again: etcd's code 14, and a broken connection.
func (s *proxiedSite) renewInJSON(ctx context.Context, renewal string) {
	web := s.client.HTTP()
	for pace := time.Tick(5 * time.Millisecond); ctx.Err() == nil; <-pace {
		var body []byte
		resp, err := web.Post(s.file.url(s.etcdProxy)+"/v3/lease/keepalive", "application/json", strings.NewReader(renewal))
		if err == nil {
			body, err = io.ReadAll(resp.Body)
			_ = resp.Body.Close() // it has been read
		}
		if err != nil {
			assert.False(s.t, s.file.perRequest, "the proxy should have hidden this: %v", err)
			continue
		}

		var got struct {
			Result struct{ TTL string }
			Error  struct{ Code codes.Code }
		}
		assert.NoError(s.t, json.Unmarshal(body, &got), "%s", body)
		assert.True(s.t, got.Result.TTL != "" || got.Error.Code == codes.Unavailable, "%s", body)
	}
}

// expectService sends each kind of request so often that the proxy tries every gateway with it.
func (s *proxiedSite) expectService(renewal string) {
	const lockRenewal = `{"txn": true, "conditions": [{"key": "lock", "value": "ada"}],
		"success": [{"op": "put", "key": "lock", "value": "ada", "ttl_seconds": 600}]}`

	for range 3 {
		own, etcd := s.connect(s.ownProxy), s.connect(s.etcdProxy)
		etcd.expectJSON("POST /v3/kv/put", `{"key": "YQ=="}`, 200, "revision")
		etcd.expectJSON("POST /v3/lease/keepalive", renewal, 200, `"TTL"`)
		own.expectJSON("POST /v1/txn", lockRenewal, 200, `"succeeded":true`, "Content-Type", "application/json")

		if s.file.grpc {
			assert.NoError(s.t, etcd.put("a", 1))
			assert.NoError(s.t, errorOnly(gatewaypb.NewKVClient(own.conn).Put(own.ctx, &gatewaypb.PutRequest{Key: []byte("a"), Txn: true})))
		}
	}
}

// holdOverGRPC keeps a lease and a watch with etcd's client. The result checks that both still work.
func (s *proxiedSite) holdOverGRPC() (check func()) {
	t, ctx, c := s.t, rig.Context(s.t), s.etcdClient()
	lease, err := c.Grant(ctx, 15)
	require.NoError(t, err)
	renewals, err := c.KeepAlive(ctx, lease.ID)
	require.NoError(t, err)
	require.NotNil(t, <-renewals)
	events := c.Watch(ctx, "watched", clientv3.WithCreatedNotify())
	require.True(t, (<-events).Created)

	return func() {
		put, err := s.connect(s.etcdProxy).Put(ctx, &etcdpb.PutRequest{Key: []byte("watched"), Lease: int64(lease.ID)})
		require.NoError(t, err)
		require.Len(t, (<-events).Events, 1)

		// The channel may still have renewals from before the restarts.
		for renewal := range renewals {
			if renewal.Revision >= put.Header.Revision {
				return
			}
		}
		t.Error("etcd's client has given up the lease")
	}
}

func TestProxiesKeepLeasesThroughARollingRestart(t *testing.T) {
	withEachProxyFile(t, func(t *testing.T, file proxyFile) {
		s := startProxiedSite(t, file)
		const renewal = `{"ID": "7"}`
		s.connect(s.etcdProxy).expectJSON("POST /v3/lease/grant", `{"ID": "7", "TTL": 600}`, 200, `"TTL"`)
		s.connect(s.ownProxy).expectJSON("PUT /v1/kv/lock?txn=true", "ada", 204, "")

		checkGRPC := func() {}
		if file.grpc {
			checkGRPC = s.holdOverGRPC()
		}

		var renewing sync.WaitGroup
		defer renewing.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		renewing.Go(func() { s.renewInJSON(ctx, renewal) })

		// The second gateway stops as soon as the first is ready, while the proxy may still avoid that.
		for i := range s.gateways {
			s.gateways[i].Shutdown(ctx)
			s.expectService(renewal)
			s.startGateway(i)
		}
		stop()
		checkGRPC()

		if file.perRequest {
			renewing.Wait()
			s.gateways[0].Close()
			s.gateways[1].Close()
			s.connect(s.etcdProxy).expectJSON("POST /v3/lease/keepalive", renewal, 503, `"code":14`)
		}
	})
}

func TestProxiesServeBothProtocols(t *testing.T) {
	withEachProxyFile(t, func(t *testing.T, file proxyFile) {
		s := startProxiedSite(t, file)
		own, etcd := s.connect(s.ownProxy), s.connect(s.etcdProxy)
		member := fmt.Sprintf(`"clientURLs":[%q]`, etcd.url)

		// The proxy passes on paths unchanged, and long keys and values.
		long, value := strings.Repeat("%FE", 8000), strings.Repeat("v", 4<<20)
		own.expectJSON("PUT /v1/kv/a//"+long+"?txn=true", value, 204, "")
		own.expectJSON("GET /v1/kv?txn=true&key=a//"+long, "", 200, value)
		etcd.expectJSON("POST /v3/cluster/member/list", "{}", 200, member)

		watch := etcd.open("POST", "/v3/watch", strings.NewReader(`{"create_request": {"key": "YQ=="}}`))
		require.NoError(t, json.NewDecoder(watch.Body).Decode(new(any)), "the proxy holds the events back")
		if !file.grpc {
			return
		}

		require.NoError(t, etcd.put("a", 1<<20))
		members, err := etcd.MemberList(etcd.ctx, new(etcdpb.MemberListRequest))
		require.NoError(t, err)
		assert.Equal(t, []string{etcd.url}, members.Members[0].ClientURLs)
		expectStatus(t, errorOnly(etcd.Put(etcd.ctx, &etcdpb.PutRequest{Key: []byte("a"), Lease: 9})), codes.NotFound, "lease not found")

		// One connection of HTTP/2 begins with gRPC, and goes on with JSON.
		transport := &http.Transport{TLSClientConfig: s.tls.Clone(), ForceAttemptHTTP2: true}
		defer transport.CloseIdleConnections()
		mixed := newEtcdUser(t, nil, &http.Client{Transport: bearerTransport{transport, s.secret}}, etcd.url)
		for range 3 {
			assert.Equal(t, "0", mixed.callByHand(etcdpb.Maintenance_Status_FullMethodName))
			mixed.expectJSON("POST /v3/maintenance/status", "{}", 200, "leader")
		}

		// The proxy has no permissions of its own.
		stranger := bearer{t, s.tls, ""}
		anybody := newEtcdUser(t, stranger.Dial(s.etcdProxy), stranger.HTTP(), etcd.url)
		expectStatus(t, anybody.getFromMemory("a"), codes.InvalidArgument, "user name is empty")
		anybody.expectJSON("POST /v3/kv/range", "{}", 400, "user name is empty")
	})
}
