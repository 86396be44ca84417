package gateway

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/tests/rig"
)

// The scheduler cannot know the offset of a gateway that has not started. A restore or an earlier
// release can bring such a port too.
func TestAGatewayLeavesThePortOfAStoppedStoreAlone(t *testing.T) {
	t.Parallel()
	const offset = 1000
	cluster, ctx := rig.Start(t, rig.Options{Stores: 3}), t.Context()
	user := rig.Plaintext(t, cluster.Endpoints()...)
	createEtcdKeyspace(t, user, "kube")

	storePort := int(netip.MustParseAddrPort(cluster.Addr(rig.StorePort, 2)).Port())
	_, _, err := user.Admin().OpenEtcdPort(ctx, admin.EtcdPortRequest{Keyspace: "kube", Port: storePort - offset})
	require.NoError(t, err)
	require.NoError(t, cluster.Stores[2].Kill(ctx))

	g := startGateway(t, cluster.Endpoints()[0], func(o *gateway.Options) { o.ClusterPorts.Offset = offset })
	wait.Passes(t, func(t *assert.CollectT) {
		list, _, err := user.Admin().Findings(ctx)
		require.NoError(t, err)
		require.Contains(t, fmt.Sprint(list.Findings), "belongs to the store on this host")
	})
	require.Empty(t, g.EtcdAddr("kube"))
}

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
