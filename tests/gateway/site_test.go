package gateway

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/tests/rig"
)

const promotionHeader = "Flotilla-Promotion"

// changeRole sends the requests of flotilla standby and its follower. No key is copied.
func changeRole(t *testing.T, admin rig.User, rehearsal bool, actions ...standby.Action) {
	t.Helper()
	for _, action := range actions {
		req := standby.Request{
			Action: action, Follower: 7, Empty: true, Rehearsal: rehearsal,
			Position: keyspace.Position{Cluster: 1, Chain: "a", At: 1, Load: true},
		}
		wait.NoError(t, "the scheduler accepts "+string(action), func() error {
			_, err := admin.Admin().Do(t.Context(), http.MethodPost, standby.Route, req, new(standby.Response))
			return err
		})
	}
}

var (
	toStandby = []standby.Action{standby.Demote, standby.Reload, standby.Acquire, standby.Begin, standby.Commit}
	toServing = []standby.Action{standby.Promote, standby.Seal, standby.Open}
)

// awaitProbe waits until /serving has a status, and returns the number in the response.
func (g *testGateway) awaitProbe(url string, status int) (promotion string) {
	g.t.Helper()
	wait.Until(g.t, "the probe responds with "+http.StatusText(status), func() bool {
		resp, err := g.web.Get(url + "/serving")
		if err != nil {
			return false
		}
		promotion = resp.Header.Get(promotionHeader)
		return resp.Body.Close() == nil && resp.StatusCode == status
	})
	return promotion
}

// choose sends a request with a choice of the site, unless that is empty.
func (g *testGateway) choose(choice, request string) *http.Response {
	g.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(rpcContext(g.t), method, g.url+path, nil)
	require.NoError(g.t, err)
	if choice != "" {
		r.Header.Set(promotionHeader, choice)
	}

	resp, err := g.web.Do(r)
	require.NoError(g.t, err)
	g.t.Cleanup(func() { _ = resp.Body.Close() })
	return resp
}

// expectSite requires the error code of a response, and the number in its header. Each may be empty.
func (g *testGateway) expectSite(choice, request, code, promotion string) {
	g.t.Helper()
	resp := g.choose(choice, request)
	require.Equal(g.t, code, resp.Header.Get(errcode.Header), "%s with %q", request, choice)
	require.Equal(g.t, promotion, resp.Header.Get(promotionHeader), "%s with %q", request, choice)
	if code == errcode.NotServing {
		require.Equal(g.t, http.StatusServiceUnavailable, resp.StatusCode)
	}
}

func TestGatewayFollowsTheRoleOfItsSite(t *testing.T) {
	t.Parallel()
	scheduler := rig.Start(t, rig.Options{}).Endpoints()[0]
	admin := rig.Plaintext(t, scheduler)
	createEtcdKeyspace(t, admin, "k8s")
	g := startGateway(t, scheduler, withEtcd("k8s", "missing"))
	expectProbes := func(status int, promotion string) {
		t.Helper()
		for _, url := range []string{g.url, "http://" + g.EtcdAddr("k8s")} {
			require.Equal(t, promotion, g.awaitProbe(url, status))
		}
		g.awaitProbe("http://"+g.EtcdAddr("missing"), 503)
		g.expect(200, "GET", "/readyz", "")
	}
	const put = "PUT /v1/kv/a?txn=true"

	expectProbes(200, "0")
	g.expectSite("any", put, "", "0")
	g.expectSite("0", "GET /v1/kv/b?txn=true", errcode.NotFound, "0")
	g.expectSite("", "GET /v1/none", errcode.NoRoute, "0")
	g.expectSite("latest", put, errcode.InvalidRequest, "0")
	g.expectSite("1", "PUT /v1/kv/b?txn=true", errcode.NotServing, "0")
	g.expectSite("rehearsal", "PUT /v1/kv/b?txn=true", errcode.NotServing, "0")
	g.expect(404, "GET", "/v1/kv/b?txn=true", "")

	var watches []io.Reader
	for _, choice := range []string{"", "0"} {
		resp := g.choose(choice, "GET /v1/watch?txn=true")
		require.Equal(t, "0", resp.Header.Get(promotionHeader))
		watches = append(watches, resp.Body)
	}

	// The stores know of the demotion when the request returns, but the gateway usually does not.
	changeRole(t, admin, false, standby.Demote)
	g.expectSite("0", put, errcode.NotServing, "")
	for _, watch := range watches {
		events, err := io.ReadAll(watch)
		require.NoError(t, err)
		require.Contains(t, string(events), `"code":"not_serving"`)
	}
	expectProbes(503, "")

	changeRole(t, admin, false, toStandby...)
	g.expectSite("", put+"&keyspace=new", errcode.NotServing, "")
	var trailer metadata.MD
	_, err := g.kv.Get(rpcContext(t), &gatewaypb.GetRequest{Key: []byte("a")}, grpc.Trailer(&trailer))
	expectStatus(t, err, codes.Unavailable, "this cluster is a standby")
	assert.Equal(t, []string{errcode.NotServing}, trailer.Get(errcode.Header))
	assert.Contains(t, g.expect(503, "GET", "/serving", ""), "[-]site: this cluster is a standby")
	expectProbes(503, "")

	changeRole(t, admin, true, toServing...)
	g.expectSite("rehearsal", put, "", "")
	g.expectSite("", put, "", "")
	g.expectSite("any", put, errcode.NotServing, "")
	expectProbes(503, "")

	changeRole(t, admin, false, toStandby...)
	changeRole(t, admin, false, toServing...)
	g.expectSite("1", put, "", "1")
	g.expectSite("0", put, errcode.NotServing, "1")
	expectProbes(200, "1")
}

func TestSiteThatDoesNotServeRejectsEveryCredentialAlike(t *testing.T) {
	withEachCredential(t, func(t *testing.T, c *securedCluster) {
		as := func(who connector) *testGateway {
			return &testGateway{t: t, url: "https://" + c.gateway, web: who.HTTP()}
		}
		stranger, auditor := as(c.bearer(t, "")), as(c.holder(t, "auditor"))
		const put = "PUT /v1/kv/a?txn=true&keyspace=orders"
		auditor.awaitProbe(auditor.url, 200)
		auditor.expectSite("any", put, errcode.PermissionDenied, "0")

		// Without tokens, only a site that does not serve completes the stranger's handshake.
		changeRole(t, c.As("admin"), false, standby.Demote)
		stranger.awaitProbe(stranger.url, 503)
		assert.Equal(t, "[-]serving\n", stranger.expect(503, "GET", "/serving?verbose", ""))
		stranger.expect(200, "GET", "/readyz", "")
		stranger.expect(401, "GET", "/metrics", "")
		stranger.expectSite("any", put, errcode.PermissionDenied, "")
		auditor.expectSite("any", put, errcode.NotServing, "")
		as(c.bearer(t, "unknown")).expectSite("any", put, errcode.NotServing, "")

		// The connection from before, if it is still open, has gained no right.
		changeRole(t, c.As("admin"), false, standby.Resume)
		auditor.awaitProbe(auditor.url, 200)
		status, _ := stranger.do("GET", "/v1/kv/a?keyspace=orders", "")
		assert.Contains(t, []int{0, 401}, status)
		if !c.hasTokens() {
			status, _ = as(c.bearer(t, "")).do("GET", "/livez", "")
			assert.Zero(t, status, "the handshake should have failed")
		}
	})
}
