package gateway

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/security/authority"
)

// startEtcdGateway starts a gateway for one keyspace. Its configuration lists no common names, like
// that of flotilla init.
func (c *securedCluster) startEtcdGateway(t *testing.T, certificate, keyspace string) *gateway.Server {
	files := authority.Files(filepath.Join(string(c.Certs), certificate))
	g, err := gateway.Start(c.ctx, gateway.Options{
		Addr: "127.0.0.1:0", Schedulers: c.Endpoints(), TLS: &files,
		Etcd: []gateway.EtcdEndpoint{{Keyspace: keyspace, Addr: "127.0.0.1:0"}},
	})
	require.NoError(t, err)
	t.Cleanup(g.Close)
	c.awaitOpen(t, g.Addr())
	return g
}

// startEtcd starts a gateway for the keyspace k8s, and returns a function that connects a user to it.
func (c *securedCluster) startEtcd(t *testing.T, certificate string) func(user string) *etcdUser {
	addr := c.startEtcdGateway(t, certificate, "k8s").EtcdAddr("k8s")
	return func(user string) *etcdUser {
		who := c.holder(t, user)
		return newEtcdUser(t, who.Dial(addr), who.HTTP(), "https://"+addr)
	}
}

func TestEtcdRights(t *testing.T) { withEachCredential(t, testEtcdRights) }

func testEtcdRights(t *testing.T, c *securedCluster) {
	denied := rpctypes.ErrGRPCPermissionDenied
	right := func(user, right string) accessadmin.Request {
		return accessadmin.Request{Grants: []accessadmin.Grant{{User: user, Right: right, Keyspace: "k8s"}}}
	}

	// An open stream is denied. A new call with a revoked token gets the error after which clients log in.
	revoked, unlisted := denied, codes.FailedPrecondition
	if c.hasTokens() {
		revoked, unlisted = rpctypes.ErrGRPCInvalidAuthToken, codes.PermissionDenied
	}

	createEtcdKeyspace(t, c.As("admin"), "k8s")
	as := c.startEtcd(t, "gateway")
	admin, shop, auditor := as("admin"), as("shop"), as("auditor")
	require.NoError(t, admin.put("a", 1))
	require.ErrorIs(t, shop.getFromMemory("a"), denied)

	c.change(t, c.access.Grant, right("shop", "write"))
	c.change(t, c.access.Grant, right("auditor", "read"))
	c.change(t, c.access.Grant, right("gateway", "write")) // to no effect
	require.NoError(t, shop.put("a", 1))
	shop.expectJSON("POST /v3/cluster/member/list", "{}", 200, shop.url)

	for _, stranger := range []*etcdUser{as("zoe"), as("gateway")} {
		assert.ErrorIs(t, stranger.getFromMemory("a"), denied)
		stranger.expectJSON("POST /v3/watch", "{}", 403, "etcdserver: permission denied")
		stranger.expectJSON("GET /health", "", 200, "true")
	}

	// A reader cannot write in any way.
	assert.NoError(t, auditor.getFromMemory("a"))
	auditor.expectJSON("POST /v3/kv/txn", `{"success":[{"request_range":{"key":"YQ=="}}]}`, 200, "kvs")
	auditor.expectJSON("POST /v3/kv/txn",
		`{"failure":[{"request_txn":{"success":[{"request_delete_range":{"key":"YQ=="}}]}}]}`, 403, "denied")
	for _, path := range []string{
		"kv/put", "kv/deleterange", "kv/compaction", "lease/grant", "lease/revoke", "lease/keepalive",
		"lock/lock", "lock/unlock", "election/campaign", "election/proclaim", "election/resign",
	} {
		auditor.expectJSON("POST /v3/"+path, "{}", 403, "denied")
	}

	// flotilla access show knows the callers.
	wait.Passes(t, func(t *assert.CollectT) {
		access, _, err := c.access.Show(c.ctx)
		require.NoError(t, err)
		require.Contains(t, fmt.Sprint(access.Seen), "auditor")
	})

	// A gateway that the cluster does not list serves nobody.
	c.issue("unlisted", "unlisted")
	expectStatus(t, c.startEtcd(t, "unlisted")("shop").put("a", 1), unlisted, "cert-gateway-cn")

	// The loss of a grant or a certificate ends what is open, and does not disturb other users.
	adminWatch, shopWatch, auditorWatch := admin.watch("a"), shop.watch("a"), auditor.watch("a")
	jsonWatch := auditor.open("POST", "/v3/watch", strings.NewReader(`{"create_request":{"key":"YQ=="}}`))
	renewals, err := shop.LeaseKeepAlive(c.ctx)
	require.NoError(t, err)
	require.NoError(t, renewals.Send(&etcdpb.LeaseKeepAliveRequest{ID: shop.grant()}))
	require.NoError(t, errorOnly(renewals.Recv()))
	lock := shop.waitForLock("lock")

	c.change(t, c.access.Revoke, right("shop", "read"))
	c.revoke(t, "auditor")
	assert.ErrorIs(t, <-lock, denied)
	assert.ErrorIs(t, errorOnly(renewals.Recv()), denied)
	assert.ErrorIs(t, errorOnly(shopWatch.Recv()), denied)
	assert.ErrorIs(t, errorOnly(auditorWatch.Recv()), denied)
	lines, err := io.ReadAll(jsonWatch.Body)
	require.NoError(t, err)
	assert.Contains(t, string(lines), "etcdserver: permission denied")

	require.NoError(t, admin.put("a", 1))
	assert.NoError(t, errorOnly(adminWatch.Recv()))
	assert.ErrorIs(t, shop.getFromMemory("a"), denied)
	assert.ErrorIs(t, auditor.getFromMemory("a"), revoked)
	admin.awaitCount("lock", 1)

	// The gateway names an administrator to the stores, which is not the user admin.
	c.AddCertificate("alice", authority.Admin)
	c.access = accessadmin.New(c.As("alice").Admin())
	c.change(t, c.access.Revoke, byUser("admin"))
	assert.ErrorIs(t, errorOnly(adminWatch.Recv()), denied)
	alice := as("alice")
	require.NoError(t, alice.put("a", 1))
	aliceWatch := alice.watch("a")

	c.change(t, c.access.Revoke, c.BySerial("gateway"))
	expectStatus(t, errorOnly(aliceWatch.Recv()), codes.Unavailable, "is revoked")
	expectStatus(t, alice.getFromMemory("a"), codes.Unavailable, "is revoked")
}
