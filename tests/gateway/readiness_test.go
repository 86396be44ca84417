package gateway

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
	"github.com/flotillakv/flotilla/tests/rig"
)

// awaitReadiness waits until /readyz and gRPC's health service agree, and the former has a text.
func (c *securedCluster) awaitReadiness(t *testing.T, addr string, ready bool, text string) {
	t.Helper()
	began, user := time.Now(), c.As("shop")
	web, health := user.HTTP(), healthpb.NewHealthClient(user.Dial(addr))

	wait.Passes(t, func(t *assert.CollectT) {
		resp, err := web.Get("https://" + addr + "/readyz")
		require.NoError(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.Equal(t, ready, resp.StatusCode == 200, "%s", body)
		require.Contains(t, string(body), text)

		checked, err := health.Check(c.ctx, &healthpb.HealthCheckRequest{Service: "flotilla.v1.KV"})
		require.NoError(t, err)
		require.Equal(t, ready, checked.Status == healthpb.HealthCheckResponse_SERVING)
	})
	t.Logf("%q after %v", text, time.Since(began).Round(100*time.Millisecond))
}

func TestReadinessFollowsTheLinks(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	c := startSecuredCluster(t)
	storeAddr := c.Addr(rig.StorePort, 0)

	behindALink := func() (string, *process.Link) {
		link, err := process.NewLink(storeAddr)
		require.NoError(t, err)
		t.Cleanup(link.Close)

		dial := func(ctx context.Context, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", link.Address())
		}
		addr := c.startGateway(t, "gateway", func(o *gateway.Options) { o.Client.DialOptions = []grpc.DialOption{grpc.WithContextDialer(dial)} })
		c.awaitReadiness(t, addr, true, "ok")
		return addr, link
	}
	refused, refusing := behindALink()
	dropped, dropping := behindALink()

	refusing.Break()
	dropping.Hold()
	api := c.As("admin").Admin()
	for _, addr := range []string{refused, dropped} {
		c.awaitReadiness(t, addr, false, storeAddr+", which is up and leads regions")
		wait.Passes(t, func(t *assert.CollectT) {
			_, findings, err := api.Findings(c.ctx)
			require.NoError(t, err)
			require.Contains(t, string(findings), "Gateway "+addr+" cannot reach store")
		})
	}
	c.awaitReadiness(t, c.gateway, true, "ok")

	dropping.Heal()
	c.awaitReadiness(t, dropped, true, "ok")

	// A dead store does not count, although it remains the last known leader of its regions.
	require.NoError(t, c.Stores[0].Kill(c.ctx))
	c.awaitReadiness(t, refused, true, "ok")

	require.NoError(t, c.Schedulers[0].Close(c.ctx))
	c.awaitReadiness(t, c.gateway, false, "no contact with a leading scheduler")
}
