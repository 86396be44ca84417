//go:build linux

package standby

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/controlplane"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	pods        = "/api/v1/namespaces/default/pods"
	configMaps  = "/api/v1/namespaces/default/configmaps"
	deployments = "/apis/apps/v1/namespaces/default/deployments"
	leaderLease = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager"

	deployment = `{"metadata": {"name": "web"}, "spec": {
		"selector": {"matchLabels": {"app": "web"}},
		"template": {
			"metadata": {"labels": {"app": "web"}},
			"spec": {"containers": [{"name": "web", "image": "never-pulled"}]}}}}`
)

// kubernetes is an API server, which moves with the applications, and controllers, which keep running.
type kubernetes struct {
	t                   *testing.T
	plane               *controlplane.Plane
	server, controllers *process.Role
	scalings            int
}

// object has the fields of Kubernetes's lists, leases and deployments that the test reads.
type object struct {
	Items  []pod
	Spec   struct{ HolderIdentity, RenewTime string }
	Status struct{ Replicas int }
}

type pod struct {
	Metadata struct{ DeletionTimestamp string }
}

func startKubernetes(s *site, storage *process.App) *kubernetes {
	offset, err := process.FreeOffset(1)
	require.NoError(s.t, err)

	k := &kubernetes{t: s.t, plane: controlplane.New(s.t, process.Loopback(process.StorePort+offset))}
	k.startServer(s, storage)

	// The controllers exit if they cannot renew their lease, so the lease must outlast the promotion.
	k.controllers = s.start(k.plane.Controllers("controllers", s.dir,
		"--leader-elect-lease-duration=5m", "--leader-elect-renew-deadline=4m",
		"--vmodule=reflector=4,replica_set=4,controller_utils=4")) // tells a stale informer from an idle controller
	k.await(http.MethodPost, deployments, deployment, http.StatusCreated, http.StatusConflict)
	k.awaitPods(k.scale())
	return k
}

// startServer starts an API server, whose log is in a site's directory. The previous server must have ended.
func (k *kubernetes) startServer(s *site, app *process.App) {
	k.server = s.start(k.plane.Server("apiserver", s.dir,
		"--etcd-servers="+strings.Join(app.Endpoints, ","), "--etcd-compaction-interval=15s",
		"--etcd-cafile="+app.Certificate.CAPath, "--etcd-certfile="+app.Certificate.CertPath, "--etcd-keyfile="+app.Certificate.KeyPath))
	k.await(http.MethodGet, "/readyz", "", http.StatusOK)
}

// await repeats a request until the response has one of some statuses.
func (k *kubernetes) await(method, path, body string, statuses ...int) (o object) {
	k.t.Helper()
	wait.NoError(k.t, fmt.Sprint(method, " ", path, " returns ", statuses), func() error {
		require.NoError(k.t, k.server.Exited())
		ctx, cancel := context.WithTimeout(k.t.Context(), stepTimeout)
		defer cancel()

		response, err := k.plane.Send(ctx, method, path, body)
		if err != nil {
			return err
		}
		defer func() { _ = response.Body.Close() }() // read to the end or given up

		text, err := io.ReadAll(response.Body)
		if !slices.Contains(statuses, response.StatusCode) {
			return fmt.Errorf("%s: %s", response.Status, text)
		}
		if err == nil && response.StatusCode == http.StatusOK && response.Header.Get("Content-Type") == "application/json" {
			err = json.Unmarshal(text, &o)
		}
		return err
	})
	return o
}

// scale asks for a number of pods that differs from the last few, and returns it.
func (k *kubernetes) scale() (replicas int) {
	k.t.Helper()
	k.scalings++
	replicas = 2 + 3*k.scalings%11
	k.await(http.MethodPatch, deployments+"/web/scale", fmt.Sprintf(`{"spec": {"replicas": %d}}`, replicas), http.StatusOK)
	return replicas
}

// awaitPods waits for the controllers, which act only if their informers work.
func (k *kubernetes) awaitPods(want int) {
	k.t.Helper()
	wait.NoError(k.t, "the deployment has its pods", func() error {
		require.NoError(k.t, k.controllers.Exited(), "the controllers must keep their lease")

		// A pod is deleted in two writes, and an undo or a promotion may keep only the first. Without nodes,
		// nothing finishes that deletion.
		isDeleted := func(p pod) bool { return p.Metadata.DeletionTimestamp != "" }
		if got := len(slices.DeleteFunc(k.await(http.MethodGet, pods, "", http.StatusOK).Items, isDeleted)); got != want {
			return fmt.Errorf("it has %d, and should have %d", got, want)
		}
		if seen := k.await(http.MethodGet, deployments+"/web", "", http.StatusOK).Status.Replicas; seen != want {
			return fmt.Errorf("the controllers have seen %d of %d", seen, want)
		}
		return nil
	})
}

// awaitRenewal waits until the leader among the controllers renews its lease.
func (k *kubernetes) awaitRenewal() {
	k.t.Helper()
	before := k.await(http.MethodGet, leaderLease, "", http.StatusOK).Spec
	wait.Until(k.t, "the controllers renew their lease", func() bool {
		now := k.await(http.MethodGet, leaderLease, "", http.StatusOK).Spec
		require.Equal(k.t, before.HolderIdentity, now.HolderIdentity)
		return now.RenewTime != before.RenewTime
	})
}
