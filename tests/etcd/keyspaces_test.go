//go:build unix

package etcd

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// This is the manual's layout for a large cluster. An API server has one certificate for all its servers.
func TestKubernetesWithAKeyspaceForEachBusyResource(t *testing.T) {
	needPrograms(t, "kube-apiserver", "kube-controller-manager")
	k := newControlPlane(startSite(t))
	own := []struct{ name, resource string }{{"pods", "/pods"}, {"events", "/events"}, {"leases", "coordination.k8s.io/leases"}}

	var overrides []string
	clients := map[string]*clientv3.Client{"": k.app.Client(k.app.Endpoints...)}
	for _, o := range own {
		app, err := k.AddEtcdApp(k.ctx, "kube-"+o.name)
		require.NoError(t, err)
		k.flotilla("access", "grant", k.app.Name, "write", "--keyspace", app.Name)
		overrides = append(overrides, o.resource+"#"+strings.Join(app.Endpoints, ";"))
		clients[o.name] = k.app.Client(app.Endpoints...)
	}
	files := k.app.Certificate
	start := func(name string) {
		k.startServer(name, "--etcd-servers="+strings.Join(k.app.Endpoints, ","), "--etcd-servers-overrides="+strings.Join(overrides, ","),
			"--etcd-cafile="+files.CAPath, "--etcd-certfile="+files.CertPath, "--etcd-keyfile="+files.KeyPath)
	}
	start("keyspaces")
	k.startControllers()
	k.create(namespaces, `{"metadata": {"name": "shop"}}`)
	k.create(deployments, deployment)
	k.awaitPods(3)

	count := func(keyspace, resource string) int64 {
		response, err := clients[keyspace].Get(k.ctx, "/registry/"+resource+"/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		require.NoError(t, err)
		return response.Count
	}
	for _, o := range own {
		wait.Until(t, "a keyspace has the "+o.name, func() bool { return count(o.name, o.name) > 0 })
		require.Zero(t, count("", o.name))
	}

	// Kubernetes compacts each keyspace by itself, and its caches start from different revisions.
	for name, c := range clients {
		wait.Until(t, "Kubernetes compacts the keyspace "+name, func() bool {
			_, err := c.Get(k.ctx, "any", clientv3.WithRev(1))
			return errors.Is(err, rpctypes.ErrCompacted)
		})
	}
	before := k.objects()
	require.NoError(t, k.server.Kill())
	start("keyspaces-again")
	require.Equal(t, before, k.objects())
	k.scale(8)
	k.awaitPods(8)

	k.await(http.MethodDelete, shop, "", http.StatusOK)
	wait.Until(t, "the pods of the deleted namespace are gone", func() bool { return count("pods", "pods") == 0 })
}
