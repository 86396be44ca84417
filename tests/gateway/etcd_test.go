package gateway

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/api/v3/version"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/tests/rig"
)

// etcdCase is a new keyspace for etcd's API in a cluster without TLS.
type etcdCase struct {
	name      string
	scheduler string
	admin     rig.User
	keyspaces *keyspaceadmin.Client
	proxied   bool // the clients use HTTP/2 for JSON, and their gRPC is served through net/http
}

func TestEtcdEndpoints(t *testing.T) {
	t.Parallel()
	cluster := rig.Start(t, rig.Options{AdjustStore: func(_ int, o *node.Options) {
		o.Config.RaftStore.SplitCheckInterval = quantity.Second / 5 // for the sizes of keyspaces
	}})

	for name, run := range map[string]func(etcdCase, *testing.T){
		"maintenance":       etcdCase.maintenance,
		"members":           etcdCase.members,
		"json":              etcdCase.json,
		"json-chunks":       etcdCase.jsonChunks,
		"json-renewals":     etcdCase.renewalsDuringAShutdown,
		"own-api":           etcdCase.ownAPIIsSeparate,
		"states":            etcdCase.statesOfTheKeyspace,
		"shutdown":          etcdCase.shutdown,
		"quota-of-bytes":    etcdCase.quotaOfBytes,
		"quota-of-requests": etcdCase.quotaOfRequests,
		"sizes":             etcdCase.sizes,
		"memory":            etcdCase.memory,
		"slow-lists":        etcdCase.slowLists,
		"paused-list":       etcdCase.pausedList,
		"silent-streams":    etcdCase.streamsWithoutARequest,
		"streams":           etcdCase.limitOfStreams,
		"unknown-outcome":   etcdCase.unknownOutcome,
		"panic":             func(c etcdCase, t *testing.T) { c.panicIsCounted(t, cluster.Stores) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			admin := rig.Plaintext(t, cluster.Endpoints()...)
			createEtcdKeyspace(t, admin, name)
			run(etcdCase{name, cluster.Endpoints()[0], admin, keyspaceadmin.New(admin.Admin()), false}, t)
		})
	}
}

func (c etcdCase) start(t *testing.T, adjust ...func(*gateway.Options)) (*testGateway, *etcdUser) {
	g := startGateway(t, c.scheduler, append([]func(*gateway.Options){withEtcd(c.name)}, adjust...)...)
	if c.proxied {
		g.web, g.etcdOptions = plainHTTP2(t), []grpc.DialOption{asProxy}
	}
	return g, g.etcd(c.name)
}

// clientv3 has a password, as many programs that come from an etcd do.
func (u *etcdUser) clientv3() *clientv3.Client {
	c, err := clientv3.New(clientv3.Config{
		Context: u.ctx, Endpoints: []string{u.url}, Username: "root", Password: "unused",
		DialOptions: []grpc.DialOption{grpc.WithNoProxy()}, Logger: zap.NewNop(),
	})
	require.NoError(u.t, err)
	u.t.Cleanup(func() { _ = c.Close() })
	return c
}

func (c etcdCase) maintenance(t *testing.T) {
	g, u := c.start(t)
	etcd := u.clientv3()
	require.NoError(t, errorOnly(etcd.Put(u.ctx, "a", "1")))

	s, err := etcd.Status(u.ctx, u.url)
	require.NoError(t, err)
	assert.Equal(t, version.Version, s.Version)
	assert.Equal(t, s.Header.MemberId, s.Leader)
	assert.EqualValues(t, 2, s.Header.Revision)
	assert.Empty(t, s.Errors)

	assert.NoError(t, errorOnly(etcd.Defragment(u.ctx, u.url)))
	assert.NoError(t, errorOnly(etcd.AuthStatus(u.ctx)))
	assert.Equal(t, rpctypes.ErrFutureRev, errorOnly(etcd.Get(u.ctx, "a", clientv3.WithRev(9))))
	expectStatus(t, errorOnly(etcd.AuthEnable(u.ctx)), codes.Unimplemented, "flotilla access")
	expectStatus(t, errorOnly(etcd.MemberRemove(u.ctx, 1)), codes.Unimplemented, "gateways")
	expectStatus(t, errorOnly(etcd.HashKV(u.ctx, u.url, 0)), codes.Unimplemented, "no copies")

	g.awaitMetric(`flotilla_gateway_etcd_requests_total{call="put",code="OK",keyspace="maintenance"} 1`)
	g.awaitMetric(`flotilla_gateway_etcd_requests_total{call="range",code="OutOfRange",keyspace="maintenance"} 1`)
	g.awaitMetric(`flotilla_gateway_etcd_revision{keyspace="maintenance"} 2`)
}

func (c etcdCase) panicIsCounted(t *testing.T, stores []*node.Node) {
	_, u := c.start(t)
	etcd := u.clientv3()
	require.NoError(t, errorOnly(etcd.Put(u.ctx, "k", "1")))

	// etcd's checks miss this overlap, and its evaluator panics.
	_, err := etcd.Txn(u.ctx).Then(
		clientv3.OpDelete("a", clientv3.WithFromKey()),
		clientv3.OpPut("k", "", clientv3.WithIgnoreValue()),
	).Commit()
	expectStatus(t, err, codes.Internal, "internal error")

	var metrics []byte
	for _, store := range stores {
		resp, err := http.Get("http://" + store.StatusAddr() + "/metrics")
		require.NoError(t, err)
		page, err := io.ReadAll(resp.Body)
		require.NoError(t, errors.Join(err, resp.Body.Close()))
		metrics = append(metrics, page...)
	}
	assert.Contains(t, string(metrics), `flotilla_sequencer_panics_total{keyspace="panic"} 1`)
}

func (c etcdCase) members(t *testing.T) {
	const list = "POST /v3/cluster/member/list"
	g, first := c.start(t)
	aliased := g.etcd(c.name, grpc.WithAuthority("balancer.test:1"))

	alone, err := aliased.MemberList(first.ctx, new(etcdpb.MemberListRequest))
	require.NoError(t, err)
	assert.Equal(t, []string{"http://balancer.test:1"}, alone.Members[0].ClientURLs)
	assert.Equal(t, alone.Header.MemberId, alone.Members[0].ID)

	_, second := c.start(t)
	etcd := first.clientv3()
	wait.Passes(t, func(t *assert.CollectT) {
		require.NoError(t, etcd.Sync(first.ctx))
		require.ElementsMatch(t, []string{first.url, second.url}, etcd.Endpoints())
	})
	first.expectJSON(list, "{}", 200, second.url)

	// A balancer may send the call for the status to one gateway, and that for the members to another.
	other, err := second.Status(first.ctx, new(etcdpb.StatusRequest))
	require.NoError(t, err)
	both, err := aliased.MemberList(first.ctx, new(etcdpb.MemberListRequest))
	require.NoError(t, err)
	var ids []uint64
	for _, m := range both.Members {
		ids = append(ids, m.ID)
		assert.Equal(t, []string{"http://balancer.test:1"}, m.ClientURLs)
		assert.Equal(t, []string{"http://" + m.Name}, m.PeerURLs)
	}
	assert.ElementsMatch(t, []uint64{alone.Header.MemberId, other.Leader}, ids)

	first.expectJSON(list, "{}", 200, `"clientURLs":["https://proxy.test:443"]`,
		"X-Forwarded-Host", "proxy.test", "X-Forwarded-Port", "443", "X-Forwarded-Proto", "https")

	_, third := c.start(t, func(o *gateway.Options) { o.Etcd[0].ClientURLs = []string{"http://balancer.test:1"} })
	third.expectJSON(list, "{}", 200, `"clientURLs":["http://balancer.test:1"]}]`)
	third.expectJSON(list, "{}", 200, fmt.Sprintf(`"ID":"%d"`, other.Leader))
}

func (c etcdCase) json(t *testing.T) {
	const put, watch = `{"key":"YQ==","value":"MQ==","unknown":1}`, `{"create_request":{"key":"YQ=="}}`
	g, u := c.start(t)

	u.expectJSON("GET /version", "", 200, `"etcdserver":"`+version.Version)
	u.expectJSON("GET /health", "", 200, `"health":"true"`)
	u.expectJSON("GET /readyz", "", 200, "ok")
	u.expectJSON("POST /v3/kv/put", put, 403, "another origin", "Origin", "http://page.test")
	u.expectJSON("POST /v3/watch", watch, 403, "another origin", "Sec-Fetch-Site", "cross-site")
	u.expectJSON("POST /v3/kv/put", put, 200, `"revision":"2"`, "Content-Type", "application/x-www-form-urlencoded")
	u.expectJSON("POST /v3beta/kv/range", `{"key":"YQ=="}`, 200, `"mod_revision":"2"`)
	u.expectJSON("POST /v3/lease/grant", `{"ID":7,"TTL":600}`, 200, `"ID":"7"`)
	u.expectJSON("POST /v3/lease/keepalive", `{"ID":7}`, 200, `"TTL":"600"`)
	u.expectJSON("POST /v3/lock/lock", `{"name":"bA==","lease":7}`, 200, `"key":"bC83"`)

	u.expectJSON("POST /v3/lease/revoke", `{"ID":8}`, 404, `"error":"etcdserver: requested lease not found"`)
	u.expectJSON("POST /v3/auth/authenticate", `{}`, 200, `"token":"unused"`)
	u.expectJSON("POST /v3/maintenance/snapshot", `{}`, 200, `"blob":`)
	u.expectJSON("POST /v3/kv/put", `{"key":`, 400, `"code":3`)
	u.expectJSON("POST /v3/watch", `{"create_request":1}`, 400, `"grpc_code":3`)
	u.expectJSON("POST /v3/watch", "", 400, "empty")
	u.expectJSON("POST /v3/watch", `{"a":"`+strings.Repeat("a", 65<<10), 400, "too large")
	u.expectJSON("POST /v3/nothing", "", 404, "no route")
	u.expectJSON("GET /v2/keys", "", 404, "v3 API")

	// One watch has a complete request, and the other keeps sending.
	rest, more := io.Pipe()
	defer more.Close()
	complete := u.open("POST", "/v3/watch", strings.NewReader(watch)).Body
	closed := bufio.NewReader(complete)
	duplex := bufio.NewReader(u.open("POST", "/v3/watch", io.MultiReader(strings.NewReader(watch), rest)).Body)
	expectLine := func(from *bufio.Reader, part string) {
		line, err := from.ReadString('\n')
		require.NoError(t, err)
		assert.Contains(t, line, part)
	}

	require.NoError(t, u.put("a", 1))
	for _, from := range []*bufio.Reader{closed, duplex} {
		expectLine(from, `"created":true`)
		expectLine(from, `"value":"AA=="`)
	}
	require.NoError(t, errorOnly(io.WriteString(more, `{"cancel_request":{}}`)))
	expectLine(duplex, `"canceled":true`)

	require.NoError(t, complete.Close())
	g.awaitMetric(`call="watch",code="Canceled"`)
	g.Shutdown(u.ctx)
	expectLine(duplex, "etcdserver: server stopped")
}

func (c etcdCase) ownAPIIsSeparate(t *testing.T) {
	g, u := c.start(t)
	for _, r := range [][3]string{
		{"GET", "/v1/kv/a"}, {"GET", "/v1/watch"},
		{"PUT", "/v1/kv/a", "1"}, {"DELETE", "/v1/kv/f"}, {"POST", "/v1/increment/a"},
		{"POST", "/v1/batch", `{"operations":[{"op":"get","key":"a"},{"op":"delete","key":"f"}]}`},
		{"POST", "/v1/txn", `{"failure":[{"op":"delete","key":"f"}]}`},
	} {
		code, body := g.do(r[0], r[1]+"?keyspace="+c.name, r[2])
		assert.Equal(t, 409, code, r)
		assert.Contains(t, body, "etcd client", r)
	}

	_, err := g.kv.Put(u.ctx, &gatewaypb.PutRequest{Keyspace: c.name, Key: []byte("a")})
	expectStatus(t, err, codes.FailedPrecondition, "etcd client")
	_, err = g.kv.Scan(u.ctx, &gatewaypb.ScanRequest{Keyspace: c.name})
	expectStatus(t, err, codes.FailedPrecondition, "etcd client")

	// etcd's clients learn that they have the wrong port.
	code, body := g.do("POST", "/v3/kv/range", "{}")
	assert.Equal(t, 404, code)
	assert.Contains(t, body, "8380")
	_, err = etcdpb.NewKVClient(g.conn).Range(u.ctx, prefixRange("a"))
	expectStatus(t, err, codes.Unimplemented, "8380")
	err = g.conn.Invoke(u.ctx, "/pdpb.PD/GetMembers", new(etcdpb.StatusRequest), new(etcdpb.StatusResponse))
	expectStatus(t, err, codes.Unimplemented, "unknown service pdpb.PD")
}

func (c etcdCase) statesOfTheKeyspace(t *testing.T) {
	must := func(_ *keyspaceadmin.Keyspace, _ []byte, err error) { require.NoError(t, err) }
	g, u := c.start(t, withEtcd("later", "plain"))
	require.NoError(t, u.put("a", 1))

	must(c.keyspaces.Create(u.ctx, keyspaceadmin.CreateRequest{Name: "plain"}))
	expectStatus(t, g.etcd("plain").put("a", 1), codes.FailedPrecondition, "not created for etcd's API")

	later := g.etcd("later")
	expectStatus(t, later.put("a", 1), codes.FailedPrecondition, "flotilla keyspace create later --etcd")
	later.expectJSON("GET /health", "", 503, "does not exist")
	createEtcdKeyspace(t, c.admin, "later")
	require.NoError(t, later.put("b", 1))
	later.awaitCount("a", 0)

	watch, lock := u.watch("a"), u.waitForLock("lock")
	must(c.keyspaces.Disable(u.ctx, c.name))
	expectStatus(t, errorOnly(watch.Recv()), codes.FailedPrecondition, "is disabled")
	expectStatus(t, <-lock, codes.FailedPrecondition, "is disabled")
	expectStatus(t, u.getFromMemory("a"), codes.FailedPrecondition, "is disabled")

	must(c.keyspaces.Enable(u.ctx, c.name))
	u.awaitCount("a", 1)

	watch = u.watch("a")
	must(c.keyspaces.Drop(u.ctx, c.name, keyspaceadmin.DropRequest{Now: true}))
	createEtcdKeyspace(t, c.admin, c.name)
	expectStatus(t, errorOnly(watch.Recv()), codes.FailedPrecondition, "keyspace")
	u.awaitCount("a", 0)
}

func (c etcdCase) shutdown(t *testing.T) {
	g, u := c.start(t)
	watch, lock := u.watch("a"), u.waitForLock("lock")

	g.Shutdown(u.ctx)
	require.NoError(t, context.Cause(u.ctx))
	assert.ErrorIs(t, errorOnly(watch.Recv()), rpctypes.ErrGRPCStopped)
	assert.ErrorIs(t, <-lock, rpctypes.ErrGRPCStopped)

	_, other := c.start(t)
	other.awaitCount("lock", 1)
}
