package gateway

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509/pkix"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	reflectionpb "google.golang.org/grpc/reflection/grpc_reflection_v1"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/tests/rig"
)

// tokenCluster also has a gateway for etcd's API, whose keyspace k8s shop may write.
type tokenCluster struct {
	*securedCluster
	etcd string // that port
}

func TestTokens(t *testing.T) {
	t.Parallel()
	c := tokenCluster{securedCluster: startTokenCluster(t)}
	c.putKeys(t)
	createEtcdKeyspace(t, c.As("admin"), "k8s")
	c.change(t, c.access.Grant, accessadmin.Request{Grants: []accessadmin.Grant{{User: "shop", Right: "write", Keyspace: "k8s"}}})
	g := c.startEtcdGateway(t, "gateway", "k8s")
	c.etcd = g.EtcdAddr("k8s")

	t.Run("no credential", c.aStrangerReachesOnlyTheProbes)
	t.Run("no reasons", c.aStrangerLearnsNoReasons)
	t.Run("few requests", c.aStrangerHasFewRequestsAtATime)
	t.Run("stalled", c.aStrangerThatStallsIsDisconnected)
	t.Run("profiles", c.onlyAdministratorsGetProfiles)
	t.Run("other ports", c.onlyGatewaysAcceptTokens)
	t.Run("wrong secret", c.aWrongSecretIsRejected)
	t.Run("login", c.theSecretIsThePassword)
	t.Run("many logins", c.loginsThatComeTogetherAreServed)
	t.Run("many watches", c.aProxysFirstRequestsMayLast)
	t.Run("certificate first", c.aCertificateAlwaysDecides)
	t.Run("default keyspace", c.aTokenSelectsItsKeyspace)
	t.Run("no hashes", c.onlyServersSeeHashes)
	t.Run("rotation", c.aReplacedTokenExpiresOnOpenStreams)
	t.Run("off", c.tokensNeedBothSwitches)
	t.Run("removed", c.tokensEndWithTheirApplication)
}

func (c tokenCluster) at(t *testing.T, addr string, who connector) *etcdUser {
	return newEtcdUser(t, who.Dial(addr), who.HTTP(), "https://"+addr)
}

func (c tokenCluster) onlyAdministratorsGetProfiles(t *testing.T) {
	const request = "GET /debug/pprof/goroutine?debug=1"
	c.at(t, c.gateway, c.As("admin")).expectJSON(request, "", 200, "goroutine profile")
	for _, name := range []string{"shop", "gateway"} {
		c.at(t, c.gateway, c.As(name)).expectJSON(request, "", 403, "security.cert-admin-cn")
	}
}

func (c tokenCluster) aStrangerReachesOnlyTheProbes(t *testing.T) {
	stranger := c.bearer(t, "")
	c.userWith(t, c.gateway, stranger, "orders").expect("no credential", "no credential")

	own := c.at(t, c.gateway, stranger)
	expectStatus(t, errorOnly(healthpb.NewHealthClient(own.conn).List(own.ctx, new(healthpb.HealthListRequest))), codes.Unauthenticated, "")
	own.expectJSON("GET /livez", "", 200, "ok")
	own.expectJSON("GET /readyz", "", 200, "ok")
	for _, path := range []string{"/metrics", "/v1/openapi.yaml", "/debug/pprof/", "/"} {
		own.expectJSON("GET "+path, "", 401, "no credential")
	}
	assert.Equal(t, `Bearer realm="flotilla"`, own.open("GET", "/v1/scan", nil).Header.Get("WWW-Authenticate"))
	reflection, err := reflectionpb.NewServerReflectionClient(own.conn).ServerReflectionInfo(c.ctx)
	require.NoError(t, err)
	expectStatus(t, errorOnly(reflection.Recv()), codes.Unauthenticated, "no credential")

	etcd := c.at(t, c.etcd, stranger)
	for path, part := range map[string]string{"/livez": "ok", "/readyz": "ok", "/health": `"true"`, "/version": "etcdcluster"} {
		etcd.expectJSON("GET "+path, "", 200, part)
	}
	for _, request := range []string{
		"POST /v3/kv/range", "POST /v3/kv/put", "POST /v3/watch", "POST /v3/cluster/member/list", "POST /v3/maintenance/status",
		"POST /v3/maintenance/snapshot", "POST /v3/auth/status", "GET /metrics",
	} {
		etcd.expectJSON(request, "{}", 400, "user name is empty")
	}
	assert.ErrorIs(t, etcd.getFromMemory("a"), rpctypes.ErrGRPCUserEmpty)
	assert.ErrorIs(t, errorOnly(etcd.MemberList(c.ctx, new(etcdpb.MemberListRequest))), rpctypes.ErrGRPCUserEmpty)

	for _, u := range []*etcdUser{own, etcd} {
		health, err := healthpb.NewHealthClient(u.conn).Check(c.ctx, new(healthpb.HealthCheckRequest))
		require.NoError(t, err)
		assert.Equal(t, healthpb.HealthCheckResponse_SERVING, health.Status)
	}
}

func (c tokenCluster) aStrangerHasFewRequestsAtATime(t *testing.T) {
	const logins = 100
	transport := &http.Transport{TLSClientConfig: c.bearer(t, "").tls, ForceAttemptHTTP2: true, MaxConnsPerHost: 1}
	defer transport.CloseIdleConnections()

	results := make(chan error, logins)
	for range logins {
		endless, end := io.Pipe()
		defer end.Close()
		go func() {
			resp, err := (&http.Client{Transport: transport}).Post("https://"+c.etcd+"/v3/auth/authenticate", "application/json", endless)
			if err == nil {
				_ = resp.Body.Close() // the login has timed out
			}
			results <- err
		}()
	}
	assert.ErrorContains(t, <-results, "stream error")
}

func (c tokenCluster) aStrangerLearnsNoReasons(t *testing.T) {
	addr := c.startEtcdGateway(t, "gateway", "missing").EtcdAddr("missing")
	c.at(t, addr, c.holder(t, "shop")).expectJSON("GET /readyz", "", 503, "does not exist")

	body := func(addr, path string, code int) string {
		resp := c.at(t, addr, c.bearer(t, "")).open("GET", path, nil)
		assert.Equal(t, code, resp.StatusCode, path)
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return string(text)
	}
	assert.Equal(t, "failed\n", body(addr, "/readyz?verbose", 503))
	assert.JSONEq(t, `{"health": "false", "reason": ""}`, body(addr, "/health", 503))

	// A caller who is known sees that the port does not serve.
	c.at(t, addr, c.holder(t, "shop")).expectJSON("GET /metrics", "", 200, "etcd_server_has_leader 0")
	assert.NotContains(t, body(addr, "/metrics", 400), "etcd_server")

	assert.Equal(t, "ok\n", body(c.etcd, "/readyz?verbose", 200))
	assert.Equal(t, "[+]ready\nok\n", body(c.gateway, "/readyz?verbose", 200))
}

func (c tokenCluster) onlyGatewaysAcceptTokens(t *testing.T) {
	web := c.holder(t, "shop").HTTP()
	for _, addr := range []string{c.Addr(rig.StoreStatusPort, 0), c.Addr(rig.SchedulerPort, 0), c.Addr(rig.SchedulerStatusPort, 0)} {
		assert.Error(t, errorOnly(web.Get("https://"+addr+"/livez")), addr)
	}
}

func (c tokenCluster) aWrongSecretIsRejected(t *testing.T) {
	secret := c.tokens["shop"].Secret
	unknown, _, _ := keyspace.NewSecret(rand.Read)
	for _, wrong := range []string{secret[:len(secret)-1] + "x", secret[:len(secret)-1], c.tokens["shop"].Serial, unknown} {
		c.userWith(t, c.gateway, c.bearer(t, wrong), "orders").expect("token is wrong", "token is wrong")
		assert.ErrorIs(t, c.at(t, c.etcd, c.bearer(t, wrong)).getFromMemory("a"), rpctypes.ErrGRPCInvalidAuthToken)
	}

	for addr, path := range map[string]string{c.gateway: "/v1/txn", c.etcd: "/v3/kv/range"} {
		resp := c.at(t, addr, c.bearer(t, "wrong")).open("POST", path, nil)
		assert.Equal(t, 401, resp.StatusCode, path)
		assert.Equal(t, `Bearer realm="flotilla", error="invalid_token"`, resp.Header.Get("WWW-Authenticate"), path)
	}
}

func (c tokenCluster) theSecretIsThePassword(t *testing.T) {
	u, secret := c.at(t, c.etcd, c.bearer(t, "")), c.tokens["shop"].Secret
	logIn := func(u *etcdUser, name, password string) (string, error) {
		stale := metadata.AppendToOutgoingContext(c.ctx, "token", "stale")
		resp, err := etcdpb.NewAuthClient(u.conn).Authenticate(stale, &etcdpb.AuthenticateRequest{Name: name, Password: password})
		return resp.GetToken(), err
	}
	assert.ErrorIs(t, errorOnly(logIn(u, "shop", "wrong")), rpctypes.ErrGRPCAuthFailed)
	assert.ErrorIs(t, errorOnly(logIn(u, "auditor", secret)), rpctypes.ErrGRPCAuthFailed)
	token, err := logIn(u, "shop", secret)
	require.NoError(t, err)

	for _, newline := range []string{"\n", "\r\n"} {
		fromFile, err := logIn(u, "shop", secret+newline)
		require.NoError(t, err)
		assert.Equal(t, token, fromFile)
	}

	// The login does not open the connection for later calls, which may be those of a proxy's other clients.
	assert.NoError(t, errorOnly(u.Range(metadata.AppendToOutgoingContext(c.ctx, "token", token), prefixRange("a"))))
	assert.ErrorIs(t, u.getFromMemory("a"), rpctypes.ErrGRPCUserEmpty)

	login := fmt.Sprintf(`{"name": "shop", "password": %q}`, secret)
	u.expectJSON("POST /v3/auth/authenticate", login, 200, token, "Authorization", "stale")
	u.expectJSON("POST /v3beta/auth/authenticate", `{"name": "shop"}`, 400, "invalid user ID or password")
	u.expectJSON("POST /v3/auth/authenticate", `{"name": `, 400, "is not JSON")
	u.expectJSON("POST /v3/auth/authenticate", login+strings.Repeat(" ", 8<<10), 400, "too large")
	u.expectJSON("POST /v3/auth/status", "{}", 200, `"enabled":true`, "Authorization", token)

	// A certificate makes any password right, and the resulting token is useless without it.
	token, err = logIn(c.at(t, c.etcd, c.As("shop")), "root", "example")
	require.NoError(t, err)
	assert.NoError(t, c.at(t, c.etcd, c.bearerWith(t, "shop", token)).put("a", 1))
	assert.ErrorIs(t, c.at(t, c.etcd, c.bearer(t, token)).put("a", 1), rpctypes.ErrGRPCInvalidAuthToken)
}

func (c tokenCluster) aCertificateAlwaysDecides(t *testing.T) {
	secret := c.tokens["shop"].Secret
	c.userWith(t, c.gateway, c.bearerWith(t, "auditor", secret), "orders").expect("", "auditor.* may not write")

	c.issue("stolen", "client", "shop")
	c.change(t, c.access.Revoke, c.BySerial("stolen"))
	c.userWith(t, c.gateway, c.bearerWith(t, "stolen", secret), "orders").expect("is revoked", "is revoked")
	wait.Passes(t, func(attempt *assert.CollectT) {
		assert.ErrorIs(attempt, c.at(t, c.etcd, c.bearerWith(t, "stolen", secret)).getFromMemory("a"), rpctypes.ErrGRPCPermissionDenied)
	})

	c.Issue("expired", pkix.Name{CommonName: "client", OrganizationalUnit: []string{"shop"}}, -time.Hour)
	files := c.Certs.Config("expired")
	expired, err := tls.LoadX509KeyPair(files.CertPath, files.KeyPath)
	require.NoError(t, err)
	b := c.bearer(t, secret)
	b.tls.Certificates = []tls.Certificate{expired}
	assert.Error(t, errorOnly(b.HTTP().Get("https://"+c.gateway+"/livez")))
}

func (c tokenCluster) aTokenSelectsItsKeyspace(t *testing.T) {
	// No test waits for this token to reach the gateway, because no user would.
	c.addToken(t, "selecting", accessadmin.TokenOptions{User: "shop", Keyspace: "orders"})
	c.user(t, c.gateway, "selecting", "orders").expect("", "")
	c.user(t, c.gateway, "selecting", "posts").expect("may not read", "may not")

	u := c.at(t, c.gateway, c.holder(t, "selecting"))
	u.expectJSON("GET /v1/kv/k", "", 200, "")
	u.expectJSON("GET /v1/kv/k", "", 403, "may not read", "Flotilla-Keyspace", "posts")
	assert.NoError(t, errorOnly(gatewaypb.NewKVClient(u.conn).Get(c.ctx, &gatewaypb.GetRequest{Key: []byte("k")})))
	c.at(t, c.gateway, c.bearerWith(t, "shop", c.tokens["selecting"].Secret)).expectJSON("GET /v1/kv/k", "", 403, "may not read")
}

func (c tokenCluster) onlyServersSeeHashes(t *testing.T) {
	token := c.tokens["shop"]
	_, listed, err := c.access.Show(c.ctx)
	require.NoError(t, err)
	assert.Contains(t, string(listed), token.Serial)
	assert.NotContains(t, string(listed), "hash")

	for name, want := range map[string][2]bool{"gateway": {true, true}, "admin": {true, false}, "auditor": {false, false}} {
		catalog, err := c.As(name).Scheduler().Catalog(c.ctx)
		require.NoError(t, err)
		found := catalog.Access.Token(token.Serial)
		assert.Equal(t, want, [2]bool{found != nil, found != nil && found.Hash != ""}, name)
	}
}

func (c tokenCluster) aReplacedTokenExpiresOnOpenStreams(t *testing.T) {
	old := c.addToken(t, "old", accessadmin.TokenOptions{User: "shop"})
	u := c.user(t, c.gateway, "old", "orders")
	denied, etcdWatch := u.openWatches(), c.at(t, c.etcd, c.holder(t, "old")).watch("a")

	c.addToken(t, "new", accessadmin.TokenOptions{Replaces: old.Serial, GraceSeconds: 2})
	denied("has expired")
	assert.ErrorIs(t, errorOnly(etcdWatch.Recv()), rpctypes.ErrGRPCPermissionDenied)
	u.expect("has expired", "has expired")
	c.user(t, c.gateway, "new", "orders").expect("", "")
}

func (c tokenCluster) tokensNeedBothSwitches(t *testing.T) {
	type turn func(context.Context) (*accessadmin.Access, json.RawMessage, error)
	for _, switches := range [][2]turn{{c.access.DisableTokens, c.access.EnableTokens}, {c.access.Disable, c.access.Enable}} {
		u, etcd := c.user(t, c.gateway, "shop", "orders"), c.at(t, c.etcd, c.holder(t, "shop"))
		denied, etcdWatch := u.openWatches(), etcd.watch("a")
		stranger := c.at(t, c.etcd, c.bearer(t, ""))
		require.ErrorIs(t, stranger.getFromMemory("a"), rpctypes.ErrGRPCUserEmpty)

		_, _, err := switches[0](c.ctx)
		require.NoError(t, err)
		denied("is not accepted")
		assert.ErrorIs(t, errorOnly(etcdWatch.Recv()), rpctypes.ErrGRPCPermissionDenied)
		assert.ErrorIs(t, etcd.getFromMemory("a"), rpctypes.ErrGRPCInvalidAuthToken)

		// An open connection without a certificate must not count as one without TLS.
		assert.ErrorIs(t, stranger.getFromMemory("a"), rpctypes.ErrGRPCUserEmpty)
		wait.Until(t, "the gateway demands certificates", func() bool {
			return errorOnly(c.bearer(t, "").HTTP().Get("https://"+c.gateway+"/livez")) != nil
		})

		_, _, err = switches[1](c.ctx)
		require.NoError(t, err)
		c.awaitOpen(t, c.gateway)
		c.awaitOpen(t, c.etcd)
		c.user(t, c.gateway, "shop", "orders").expect("", "")
	}
}

func (c tokenCluster) tokensEndWithTheirApplication(t *testing.T) {
	_, _, err := c.As("admin").Admin().RemoveApp(c.ctx, admin.RemoveAppRequest{Name: "auditor"})
	require.NoError(t, err)
	c.change(t, c.access.Grant, accessadmin.Request{Grants: []accessadmin.Grant{{User: "auditor", Right: "read", Keyspace: "orders"}}})
	c.user(t, c.gateway, "auditor", "orders").expect("is revoked", "is revoked")
}

func TestGatewaysDemandCertificatesUntilTokensAreEnabled(t *testing.T) {
	t.Parallel()
	c := startSecuredCluster(t)
	c.putKeys(t) // the gateway has the catalog now
	assert.Error(t, errorOnly(c.bearer(t, "").HTTP().Get("https://"+c.gateway+"/livez")))

	_, _, err := c.access.AddToken(c.ctx, accessadmin.TokenOptions{User: "shop"})
	assert.ErrorContains(t, err, "flotilla access token enable")
}
