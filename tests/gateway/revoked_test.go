package gateway

import (
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	reflectionpb "google.golang.org/grpc/reflection/grpc_reflection_v1"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/rig"
)

// The routes in this test reach no keys, so each server must reject the certificate by itself.
func (c *securedCluster) noPortServesARevokedCertificate(t *testing.T) {
	const why = "is revoked"
	c.issue("monitor", "client", "monitor")
	user := c.As("monitor")

	calls := map[string]func() error{}
	for _, addr := range []string{c.gateway, c.Addr(rig.StorePort, 0), c.Addr(rig.SchedulerPort, 0)} {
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
		require.Equal(t, http.StatusForbidden, resp.StatusCode, url)
		require.Contains(t, string(body), why, url)
	}
	c.change(t, c.access.Revoke, c.BySerial("monitor"))
	wait.Passes(t, func(t *assert.CollectT) { expectRejection(t, "https://"+c.gateway+"/v1/scan?keyspace=missing") })

	for name, call := range calls {
		assert.ErrorContains(t, call(), why, name)
	}
	for _, addr := range []string{c.gateway, c.Addr(rig.StoreStatusPort, 0), c.Addr(rig.SchedulerPort, 0), c.Addr(rig.SchedulerStatusPort, 0)} {
		for _, path := range []string{"/", "/metrics", "/livez", "/readyz", "/debug/pprof/", "/v1/openapi.yaml", "/pd/api/v1/version"} {
			expectRejection(t, "https://"+addr+path)
		}
	}
}
