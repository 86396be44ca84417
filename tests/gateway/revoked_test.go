package gateway

import (
	"crypto/x509/pkix"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	reflectionpb "google.golang.org/grpc/reflection/grpc_reflection_v1"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/rig"
)

func byUser(name string) accessadmin.Request {
	return accessadmin.Request{Users: []accessadmin.RevokedUser{{User: name}}}
}

func (c *securedCluster) noPortServesARevokedCertificate(t *testing.T) {
	c.addClient(t, "monitor", "monitor")
	c.noPortServes(t, c.holder(t, "monitor"), func() { c.revoke(t, "monitor") })
}

func (c *securedCluster) noPortServesARevokedUser(t *testing.T) {
	c.issue("laptop", "admin", "alice")
	if c.hasTokens() {
		c.addClient(t, "laptop", "alice")
	}
	c.noPortServes(t, c.holder(t, "laptop"), func() { c.change(t, c.access.Revoke, byUser("alice")) })
}

func (c *securedCluster) onlyTheNextHolderOfANameIsServed(t *testing.T) {
	if c.hasTokens() {
		c.onlyTheNextTokenOfANameIsServed(t)
		return
	}

	const why = `is revoked, with the others of user "bob"`
	renewAndExpect := func(want string) {
		require.NoError(t, c.Certs.Renew([]string{"bob"}, rig.CertificateLife))
		c.user(t, c.gateway, "bob", "orders").expect(want, want)
	}

	c.AddCertificate("bob", authority.Admin)
	denied := c.user(t, c.gateway, "bob", "orders").openWatches()
	c.change(t, c.access.Revoke, byUser("bob"))
	denied("is revoked")
	renewAndExpect("is revoked")

	require.NoError(t, os.Rename(filepath.Join(string(c.Certs), "bob"), filepath.Join(string(c.Certs), "former")))
	c.AddCertificate("bob", authority.Admin)
	renewAndExpect("")
	_, _, err := accessadmin.New(c.As("former").Admin()).Show(c.ctx)
	require.ErrorContains(t, err, why)
}

func (c *securedCluster) onlyTheNextTokenOfANameIsServed(t *testing.T) {
	c.change(t, c.access.Grant, accessadmin.Request{Grants: []accessadmin.Grant{{User: "bob", Right: "write", Keyspace: "orders"}}})
	c.addClient(t, "former", "bob")
	former := c.user(t, c.gateway, "former", "orders")
	denied := former.openWatches()
	c.change(t, c.access.Revoke, byUser("bob"))
	denied("is revoked")

	c.addClient(t, "bob", "bob")
	c.user(t, c.gateway, "bob", "orders").expect("", "")
	c.change(t, c.access.Grant, byUser("bob")) // admits only certificates again
	former.expect("is revoked", "is revoked")
}

func (c *securedCluster) expiringCertificatesAreFindings(t *testing.T) {
	c.Issue("aged-gateway", pkix.Name{CommonName: "gateway"}, time.Hour)
	c.Issue("aged", pkix.Name{CommonName: "client", OrganizationalUnit: []string{"aged"}}, time.Hour)
	addr := c.startGateway(t, "aged-gateway")
	c.user(t, addr, "aged", "orders").expect("may not read", "may not")

	api := c.As("admin").Admin()
	wait.Passes(t, func(t *assert.CollectT) {
		list, _, err := api.Findings(c.ctx)
		require.NoError(t, err)
		var subjects []string
		for _, f := range list.Findings {
			if f.Code == "certificate-expiring" {
				subjects = append(subjects, f.Subject.Kind+" "+f.Subject.ID)
			}
		}
		require.ElementsMatch(t, []string{"gateway " + addr, "user aged"}, subjects)
	})
}

// The routes in this test reach no keys, so each server must reject the certificate by itself.
func (c *securedCluster) noPortServes(t *testing.T, user connector, revoke func()) {
	const why = "is revoked"
	rpcPorts := []string{c.gateway, c.Addr(rig.StorePort, 0), c.Addr(rig.SchedulerPort, 0)}
	webPorts := []string{c.gateway, c.Addr(rig.StoreStatusPort, 0), c.Addr(rig.SchedulerPort, 0), c.Addr(rig.SchedulerStatusPort, 0)}
	rejected := http.StatusForbidden
	if c.hasTokens() { // the other servers never accept one
		rpcPorts, webPorts, rejected = rpcPorts[:1], webPorts[:1], http.StatusUnauthorized
	}

	calls := map[string]func() error{}
	for _, addr := range rpcPorts {
		conn := user.Dial(addr)
		health := healthpb.NewHealthClient(conn)
		calls["health check at "+addr] = func() error { return errorOnly(health.Check(c.ctx, new(healthpb.HealthCheckRequest))) }
		calls["health watch at "+addr] = func() error {
			stream, err := health.Watch(t.Context(), new(healthpb.HealthCheckRequest))
			require.NoError(t, err)
			return errorOnly(stream.Recv())
		}

		open, err := reflectionpb.NewServerReflectionClient(conn).ServerReflectionInfo(t.Context())
		require.NoError(t, err)
		calls["open reflection at "+addr] = func() error {
			list := new(reflectionpb.ServerReflectionRequest_ListServices)
			_ = open.Send(&reflectionpb.ServerReflectionRequest{MessageRequest: list}) // Recv has the status
			return errorOnly(open.Recv())
		}
	}
	for name, call := range calls {
		require.NoError(t, call(), name)
	}

	web := user.HTTP()
	expectRejection := func(t require.TestingT, url string) {
		resp, err := web.Get(url)
		require.NoError(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.Equal(t, rejected, resp.StatusCode, url)
		require.Contains(t, string(body), why, url)
	}
	revoke()
	wait.Passes(t, func(t *assert.CollectT) { expectRejection(t, "https://"+c.gateway+"/v1/scan?keyspace=missing") })

	for name, call := range calls {
		assert.ErrorContains(t, call(), why, name)
	}
	for _, addr := range webPorts {
		for _, path := range []string{"/", "/metrics", "/livez", "/readyz", "/debug/pprof/", "/v1/openapi.yaml", "/pd/api/v1/version"} {
			expectRejection(t, "https://"+addr+path)
		}
	}
}
