//go:build unix

package etcd

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/etcd/faults"
)

const (
	namespaces  = "/api/v1/namespaces"
	shop        = namespaces + "/shop"
	pods        = shop + "/pods"
	configMaps  = shop + "/configmaps"
	deployments = "/apis/apps/v1/namespaces/shop/deployments"

	deployment = `{"metadata": {"name": "web"}, "spec": {
		"replicas": 3,
		"selector": {"matchLabels": {"app": "web"}},
		"template": {
			"metadata": {"labels": {"app": "web"}},
			"spec": {"containers": [{"name": "web", "image": "never-pulled"}]}}}}`
)

func TestKubernetes(t *testing.T) {
	needPrograms(t, "etcd", "etcdctl", "kube-apiserver", "kube-controller-manager")
	k := newControlPlane(startSite(t))

	t.Log("moving from etcd")
	k.moveFromEtcd()

	t.Log("scaling through faults of the sequencer")
	k.scaleThroughFaults()

	t.Log("restoring a deleted namespace")
	k.restoreNamespace()

	t.Log("moving back to etcd")
	k.moveBackToEtcd()
}

// moveFromEtcd stops only the API server. The controllers keep their caches and resource versions.
func (k *controlPlane) moveFromEtcd() {
	etcd, address := k.startEtcd()
	k.startServer("etcd", "--etcd-servers=http://"+address)
	k.startControllers()

	k.create(namespaces, `{"metadata": {"name": "shop"}}`)
	k.create(deployments, deployment)
	for i := range 30 {
		k.create(configMaps, fmt.Sprintf(`{"metadata": {"name": "price-%d"}, "data": {"euros": "%[1]d"}}`, i))
	}
	k.awaitPods(3)
	wait.Until(k.t, "there are events, which have leases", func() bool {
		events, _ := k.list(shop + "/events")
		return len(events) > 0
	})
	before := k.objects()

	require.NoError(k.t, k.server.Kill())
	etcdctl{site: k.site, endpoint: address}.run("snapshot save etcd.db")
	k.flotilla("kv", "import", "--from-etcd-snapshot", k.path("etcd.db"), "--keep-revisions", "--clients-stopped",
		"--keyspace", k.app.Name)
	require.NoError(k.t, k.WaitEtcd(k.ctx, k.app.App))
	for _, endpoint := range k.app.Endpoints {
		require.Equal(k.t, k.contents("http://"+address), k.contents(endpoint))
	}
	require.NoError(k.t, etcd.Kill())

	files := k.app.Certificate
	k.startServer("flotilla", "--etcd-servers="+strings.Join(k.app.Endpoints, ","),
		"--etcd-cafile="+files.CAPath, "--etcd-certfile="+files.CertPath, "--etcd-keyfile="+files.KeyPath)
	require.Equal(k.t, before, k.objects())

	k.scale(5)
	k.awaitPods(5)
}

// moveBackToEtcd also leaves the controllers running.
func (k *controlPlane) moveBackToEtcd() {
	before := k.objects()
	_, version := k.list(pods)

	require.NoError(k.t, k.server.Kill())
	etcdctl{site: k.site, endpoint: k.app.Endpoints[0]}.run("snapshot save flotilla.db")
	_, address := k.restoreEtcd(k.path("flotilla.db"))
	require.Equal(k.t, k.contents(k.app.Endpoints[0]), k.contents("http://"+address))

	k.startServer("restored-etcd", "--etcd-servers=http://"+address)
	require.Equal(k.t, before, k.objects())
	created := k.create(configMaps, `{"metadata": {"name": "back-on-etcd"}}`)
	require.Greater(k.t, created.Metadata.ResourceVersion, version, "revisions must not repeat")

	k.scale(20)
	k.awaitPods(20)
}

// contents describes all keys of an endpoint, with their revisions and leases.
func (s *site) contents(endpoint string) (lines []string) {
	c := s.app.Client(endpoint)
	all, err := c.Get(s.ctx, "", clientv3.WithPrefix())
	require.NoError(s.t, err)

	for _, kv := range all.Kvs {
		lines = append(lines, kv.String())
		if kv.Lease != 0 {
			lease, err := c.TimeToLive(s.ctx, clientv3.LeaseID(kv.Lease))
			require.NoError(s.t, err)
			lines = append(lines, fmt.Sprint("granted for ", lease.GrantedTTL))
		}
	}
	return lines
}

// objects returns those that no controller changes, with their ids and resource versions.
func (k *controlPlane) objects() (all []object) {
	for _, path := range []string{namespaces, configMaps, pods} {
		some, _ := k.list(path)
		all = append(all, some...)
	}
	return all
}

func (k *controlPlane) scale(replicas int) {
	k.t.Helper()
	body := fmt.Sprintf(`{"spec": {"replicas": %d}}`, replicas)
	k.await(http.MethodPatch, deployments+"/web/scale", body, http.StatusOK)
}

func (k *controlPlane) awaitPods(want int) {
	k.t.Helper()
	wait.NoError(k.t, "the deployment has its pods", func() error {
		require.NoError(k.t, k.controllers.Exited())
		if all, _ := k.list(pods); len(all) != want {
			return fmt.Errorf("it has %d, and should have %d", len(all), want)
		}
		return nil
	})
}

// scaleThroughFaults applies each fault to the sequencer while pods are being created. At last it
// kills a gateway while the former sequencer is down too.
func (k *controlPlane) scaleThroughFaults() {
	for _, f := range faults.Takeovers(time.Second) {
		k.finishScaling(k.beginScaling(), f)
	}

	want, killed := k.beginScaling(), faults.Fault{Action: faults.Kill, Target: faults.Sequencer, Takeover: true}
	require.NoError(k.t, k.app.Inject(k.ctx, killed, func(faults.Outage) {
		k.finishScaling(want, faults.Kill.For(0, faults.OneGateway))
	}))
	require.NoError(k.t, k.WaitCaughtUp(k.ctx))

	k.scale(10)
	k.awaitPods(10)
}

// beginScaling asks for more pods, and returns when the first of them exists.
func (k *controlPlane) beginScaling() (want int) {
	before, version := k.list(pods)
	next := k.watch(pods, version)

	want = len(before) + 40
	k.scale(want)
	require.Equal(k.t, "ADDED", next().Type)
	return want
}

func (k *controlPlane) finishScaling(want int, f faults.Fault) {
	require.NoError(k.t, k.app.Inject(k.ctx, f, func(faults.Outage) {
		k.awaitPods(want)

		// The first pods may all have preceded the fault.
		k.scale(want + 5)
		k.awaitPods(want + 5)
	}))
}

// restoreNamespace returns to a backup while Kubernetes keeps running.
func (k *controlPlane) restoreNamespace() {
	before := k.objects()
	k.flotilla("backup", "create", k.path("backups"), "--keyspace", k.app.Name)

	k.await(http.MethodDelete, shop, "", http.StatusOK)
	k.await(http.MethodGet, shop, "", http.StatusNotFound)
	k.awaitPods(0)
	lost := k.create(namespaces, `{"metadata": {"name": "after-the-backup"}}`).Metadata.ResourceVersion

	ctx, cancel := context.WithTimeout(k.ctx, wait.Deadline)
	defer cancel()
	direct := k.app.Client(k.app.Endpoints...).Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(lost))
	require.NotEmpty(k.t, (<-direct).Events)
	next := k.watch(namespaces, lost)

	require.NoError(k.t, k.CreateEtcdKeyspace(k.ctx, "restored"))
	k.flotilla("restore", k.path("backups"), "--keyspace", "restored")
	k.flotilla("access", "grant", k.app.Name, "write", "--keyspace", "restored")
	k.switchGateways("restored")

	var last clientv3.WatchResponse
	for last = range direct {
		for _, e := range last.Events {
			lost = e.Kv.ModRevision
		}
	}
	require.ErrorIs(k.t, last.Err(), rpctypes.ErrCompacted, "a watch of etcd's API must start again")
	require.Greater(k.t, last.CompactRevision, lost)
	require.Equal(k.t, http.StatusGone, next().Object.Code, "a watch of Kubernetes must start again")

	require.Equal(k.t, before, k.objects())
	created := k.create(configMaps, `{"metadata": {"name": "after-the-restore"}}`)
	require.Greater(k.t, created.Metadata.ResourceVersion, lost, "revisions must not repeat")

	// The controllers act only if their caches have the restored objects.
	k.scale(15)
	k.awaitPods(15)
}

// switchGateways serves another keyspace at the same addresses. All gateways stop first, so that no
// client sees both keyspaces in turn.
func (s *site) switchGateways(to string) {
	for _, g := range s.Gateways {
		require.NoError(s.t, g.Stop(wait.Deadline))
	}
	for i, g := range s.Gateways {
		g.Args = append(g.Args, "--etcd", to+"="+strings.TrimPrefix(s.app.Endpoints[i], "https://"))
		require.NoError(s.t, g.Restart())
	}
	require.NoError(s.t, s.WaitEtcd(s.ctx, s.app.App))
}
