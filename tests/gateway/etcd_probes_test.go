package gateway

import (
	"io"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/rig"
)

func TestEtcdProbesAndMetrics(t *testing.T) {
	t.Parallel()
	scheduler := rig.Start(t, rig.Options{}).Endpoints()[0]
	for _, name := range []string{"mine", "neighbour"} {
		createEtcdKeyspace(t, rig.Plaintext(t, scheduler), name)
	}
	g := startGateway(t, scheduler, withEtcd("mine", "neighbour", "missing"))
	require.NoError(t, g.etcd("neighbour").put("a", 1))
	require.NoError(t, g.etcd("mine").put("a", 1))

	t.Run("checks", func(t *testing.T) {
		u, missing := g.etcd("mine"), g.etcd("missing")
		u.t, missing.t = t, t
		u.expectJSON("GET /readyz?verbose", "", 200, "[+]linearizable_read ok\n[+]non_learner ok\n[+]serializable_read ok\nok\n")
		u.expectJSON("GET /readyz/data_corruption", "", 200, "ok")
		u.expectJSON("GET /livez/serializable_read?verbose", "", 200, "[+]serializable_read ok")
		u.expectJSON("GET /readyz/other", "", 404, "non_learner")

		missing.expectJSON("GET /readyz/linearizable_read", "", 503, "[-]linearizable_read failed: ")
		missing.expectJSON("GET /readyz?exclude=linearizable_read", "", 503, "[-]serializable_read failed: ")
		missing.expectJSON("GET /readyz?exclude=linearizable_read&exclude=serializable_read", "", 200, "ok")
		missing.expectJSON("GET /livez", "", 200, "ok")
	})

	t.Run("metrics", func(t *testing.T) {
		u := g.etcd("mine")
		require.Equal(t, 200, u.open("GET", "/metrics", nil).StatusCode)
		wait.Passes(t, func(t *assert.CollectT) {
			body, err := io.ReadAll(u.open("GET", "/metrics", nil).Body)
			require.NoError(t, err)
			text := string(body)

			assert.Contains(t, text, `flotilla_gateway_etcd_requests_total{call="put",code="OK",keyspace="mine"} 1`)
			assert.Contains(t, text, "\netcd_server_has_leader 1\n")
			for _, foreign := range []string{"neighbour", `"missing"`, "flotilla_gateway_connections", "go_memstats"} {
				assert.NotContains(t, text, foreign)
			}
		})
	})

	t.Run("sort-target", func(t *testing.T) {
		u := g.etcd("mine")
		for _, key := range []string{"k3", "k1", "k2"} {
			require.NoError(t, u.put(key, 1))
		}

		request := prefixRange("k")
		request.SortTarget, request.Limit = etcdpb.RangeRequest_MOD, 2
		stream, err := u.RangeStream(u.ctx, request)
		require.NoError(t, err)
		part, err := stream.Recv()
		require.NoError(t, err)
		kvs := part.RangeResponse.Kvs
		require.Len(t, kvs, 2)
		assert.Equal(t, "k3 k1", string(kvs[0].Key)+" "+string(kvs[1].Key))

		// A list that needs several messages has each key once.
		for _, key := range []string{"l3", "l2", "l1", "l4"} {
			require.NoError(t, u.put(key, 600<<10))
		}
		request = prefixRange("l")
		request.SortTarget = etcdpb.RangeRequest_MOD
		var keys []string
		for stream, err = u.RangeStream(u.ctx, request); err == nil; {
			part, err = stream.Recv()
			for _, kv := range part.GetRangeResponse().GetKvs() {
				keys = append(keys, string(kv.Key))
			}
		}
		assert.Equal(t, []string{"l2", "l1", "l3", "l4"}, keys)
	})

	t.Run("health-watch", func(t *testing.T) {
		u := g.etcd("mine")
		stream, err := healthpb.NewHealthClient(u.conn).Watch(u.ctx, new(healthpb.HealthCheckRequest))
		require.NoError(t, err)
		first, err := stream.Recv()
		require.NoError(t, err)
		assert.Equal(t, healthpb.HealthCheckResponse_SERVING, first.Status)

		g.Shutdown(u.ctx)
		assert.ErrorContains(t, errorOnly(stream.Recv()), "server stopped")
	})
}

func TestEtcdMetricsNeedThePermissionToRead(t *testing.T) {
	t.Parallel()
	c := startSecuredCluster(t)
	createEtcdKeyspace(t, c.As("admin"), "k8s")
	as := c.startEtcd(t, "gateway")

	require.NoError(t, as("admin").put("a", 1))
	as("admin").expectJSON("GET /metrics", "", 200, "k8s")
	as("shop").expectJSON("GET /metrics", "", 403, "denied")
}
