package gateway

import (
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/tests/rig"
)

func TestEtcdPortsFollowTheCluster(t *testing.T) {
	t.Parallel()
	cluster, ctx := rig.Start(t, rig.Options{}), t.Context()
	user := rig.Plaintext(t, cluster.Endpoints()...)
	api := user.Admin()
	for _, name := range []string{"kube", "configured"} {
		createEtcdKeyspace(t, user, name)
		grants := []accessadmin.Grant{{User: "app", Right: accessadmin.Write, Keyspace: name}}
		_, _, err := accessadmin.New(api).Grant(ctx, accessadmin.Request{Grants: grants})
		require.NoError(t, err)
	}

	g := startGateway(t, cluster.Endpoints()[0], withEtcd("configured"))
	awaitSeries := func(want int) {
		wait.Passes(t, func(t *assert.CollectT) {
			_, metrics := g.do(http.MethodGet, "/metrics", "")
			require.Equal(t, want, strings.Count(metrics, "flotilla_gateway_etcd_serving{"))
		})
	}
	awaitFinding := func(want bool) {
		wait.Passes(t, func(t *assert.CollectT) {
			list, _, err := api.Findings(ctx)
			require.NoError(t, err)
			require.Equal(t, want, slices.ContainsFunc(list.Findings, func(f admin.Finding) bool { return f.Code == "etcd-port-unopened" }))
		})
	}

	// The gateway reports a port that is taken, and opens it once it is free.
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	_, _, err = api.OpenEtcdPort(ctx, admin.EtcdPortRequest{Keyspace: "kube", Port: taken.Addr().(*net.TCPAddr).Port})
	require.NoError(t, err)
	awaitFinding(true)
	require.NoError(t, g.etcd("configured").put("a", 1))
	require.NoError(t, taken.Close())
	awaitFinding(false)

	require.Equal(t, taken.Addr().String(), g.EtcdAddr("kube"))
	kube := g.etcd("kube")
	require.NoError(t, kube.put("a", 1))
	watch := kube.watch("b")
	awaitSeries(2)

	// A removal ends the watches for good, and leaves no series that could raise an alert.
	_, _, err = api.RemoveApp(ctx, admin.RemoveAppRequest{Name: "app", Drop: []string{"configured"}})
	require.NoError(t, err)
	expectStatus(t, errorOnly(watch.Recv()), codes.FailedPrecondition, "its application was removed")
	awaitSeries(0)
	require.Empty(t, g.EtcdAddr("kube"))

	_, _, err = api.OpenEtcdPort(ctx, admin.EtcdPortRequest{Keyspace: "kube"})
	require.NoError(t, err)
	awaitSeries(1)
	g.etcd("kube").awaitCount("a", 1)
}
