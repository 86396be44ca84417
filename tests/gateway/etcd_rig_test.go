package gateway

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/tests/rig"
)

func createEtcdKeyspace(t *testing.T, admin rig.User, name string) {
	t.Helper()
	wait.NoError(t, "the keyspace is created", func() error {
		_, _, err := keyspaceadmin.New(admin.Admin()).Create(t.Context(), keyspaceadmin.CreateRequest{
			Name: name, Kind: "transactional", Config: map[string]string{keyspace.ConfigAPI: keyspace.APIEtcd},
		})
		return err
	})
	require.NoError(t, etcdstore.Create(t.Context(), admin.KV(client.Options{Keyspace: name})))
}

func withEtcd(names ...string) func(*gateway.Options) {
	return func(o *gateway.Options) {
		for _, name := range names {
			o.Etcd = append(o.Etcd, gateway.EtcdEndpoint{Keyspace: name, Addr: "127.0.0.1:0"})
		}
	}
}

// etcdUser calls one endpoint. It does not retry, and so sees the statuses that the gateway sends.
type etcdUser struct {
	etcdpb.KVClient
	etcdpb.LeaseClient
	etcdpb.ClusterClient
	etcdpb.MaintenanceClient
	v3lockpb.LockClient

	t    *testing.T
	ctx  context.Context
	conn *grpc.ClientConn
	web  *http.Client
	url  string
}

func newEtcdUser(t *testing.T, conn *grpc.ClientConn, web *http.Client, url string) *etcdUser {
	return &etcdUser{
		etcdpb.NewKVClient(conn), etcdpb.NewLeaseClient(conn), etcdpb.NewClusterClient(conn),
		etcdpb.NewMaintenanceClient(conn), v3lockpb.NewLockClient(conn), t, rig.Context(t), conn, web, url,
	}
}

func (g *testGateway) etcd(name string, options ...grpc.DialOption) *etcdUser {
	options = append(options, g.etcdOptions...)
	return newEtcdUser(g.t, dialGateway(g.t, g.EtcdAddr(name), options...), g.web, "http://"+g.EtcdAddr(name))
}

func (u *etcdUser) put(key string, size int) error {
	return errorOnly(u.Put(u.ctx, &etcdpb.PutRequest{Key: []byte(key), Value: make([]byte, size)}))
}

// getFromMemory needs no store for a key that was just put.
func (u *etcdUser) getFromMemory(key string) error {
	return errorOnly(u.Range(u.ctx, &etcdpb.RangeRequest{Key: []byte(key), Serializable: true}))
}

func prefixRange(prefix string) *etcdpb.RangeRequest {
	return &etcdpb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(prefix + "\xff")}
}

func (u *etcdUser) awaitCount(prefix string, want int64) {
	u.t.Helper()
	wait.Passes(u.t, func(t *assert.CollectT) {
		resp, err := u.Range(u.ctx, prefixRange(prefix))
		require.NoError(t, err)
		require.Equal(t, want, resp.Count)
	})
}

func (u *etcdUser) grant() int64 {
	lease, err := u.LeaseGrant(u.ctx, &etcdpb.LeaseGrantRequest{TTL: 3600})
	require.NoError(u.t, err)
	return lease.ID
}

// watch returns when the watch has been created.
func (u *etcdUser) watch(key string) etcdpb.Watch_WatchClient {
	stream, err := etcdpb.NewWatchClient(u.conn).Watch(u.ctx)
	require.NoError(u.t, err)

	create := &etcdpb.WatchRequest_CreateRequest{CreateRequest: &etcdpb.WatchCreateRequest{Key: []byte(key)}}
	require.NoError(u.t, stream.Send(&etcdpb.WatchRequest{RequestUnion: create}))
	require.NoError(u.t, errorOnly(stream.Recv()))
	return stream
}

// waitForLock takes a lock, and returns the result of a second call once that waits for it.
func (u *etcdUser) waitForLock(name string) <-chan error {
	require.NoError(u.t, errorOnly(u.Lock(u.ctx, &v3lockpb.LockRequest{Name: []byte(name), Lease: u.grant()})))

	result, second := make(chan error, 1), &v3lockpb.LockRequest{Name: []byte(name), Lease: u.grant()}
	go func() { result <- errorOnly(u.Lock(u.ctx, second)) }()
	u.awaitCount(name, 2)
	return result
}

// open sends an HTTP request. header has names and values in turn.
func (u *etcdUser) open(method, path string, body io.Reader, header ...string) *http.Response {
	r, err := http.NewRequestWithContext(u.ctx, method, u.url+path, body)
	require.NoError(u.t, err)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}

	resp, err := u.web.Do(r)
	require.NoError(u.t, err)
	u.t.Cleanup(func() { _ = resp.Body.Close() })
	return resp
}

// expectJSON checks the status and a part of the response to a request such as "GET /version".
func (u *etcdUser) expectJSON(request, body string, code int, part string, header ...string) {
	u.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	resp := u.open(method, path, strings.NewReader(body), header...)

	text, err := io.ReadAll(resp.Body)
	require.NoError(u.t, err)
	assert.Equal(u.t, code, resp.StatusCode, "%s: %.200s", request, text)
	assert.Contains(u.t, string(text), part, request)
}

func expectStatus(t assert.TestingT, err error, code codes.Code, part string) {
	assert.Equal(t, code, status.Code(err), "%v", err)
	assert.ErrorContains(t, err, part)
}
