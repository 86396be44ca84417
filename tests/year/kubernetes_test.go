//go:build linux

package year

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/process"
)

const (
	pods        = "/api/v1/namespaces/default/pods"
	deployments = "/apis/apps/v1/namespaces/default/deployments"

	deployment = `{"metadata": {"name": "web"}, "spec": {
		"selector": {"matchLabels": {"app": "web"}},
		"template": {
			"metadata": {"labels": {"app": "web"}},
			"spec": {"containers": [{"name": "web", "image": "never-pulled"}]}}}}`
)

const kubernetesName = "Kubernetes"

// kubernetes is the API server that uses Flotilla, with controllers.
type kubernetes struct {
	*apiServer
	controllers *process.Process
	scalings    int
}

func newKubernetes(s *site, p *pulses) *kubernetes {
	storage := func() []string {
		folder := s.folder("kube")
		return []string{
			"--etcd-servers=" + strings.Join(s.endpoints("kube"), ","), "--etcd-cafile=" + folder + "/ca.pem",
			"--etcd-certfile=" + folder + "/cert.pem", "--etcd-keyfile=" + folder + "/key.pem",
		}
	}
	return &kubernetes{apiServer: &apiServer{site: s, counter: newCounter(s.t, p, kubernetesName), storage: storage, port: 6443}}
}

func (k *kubernetes) start() {
	k.apiServer.start()
	if k.controllers == nil {
		_, err := k.call(k.t.Context(), http.MethodPost, deployments, deployment)
		require.NoError(k.t, err)
	}
	k.startControllers()
}

func (k *kubernetes) stop() {
	k.endControllers()
	k.apiServer.stop()
}

func (k *kubernetes) replace() {
	k.apiServer.replace()
	k.endControllers()
	k.startControllers()
}

func (k *kubernetes) startControllers() {
	var err error
	k.controllers, err = startProgram(k.plane.Load().Controllers(fmt.Sprint("controllers-", k.port), logs,
		"--leader-elect-renew-deadline=25s", "--leader-elect-lease-duration=30s")) // as the manual recommends
	require.NoError(k.t, err)
}

func (k *kubernetes) endControllers() {
	require.NoError(k.t, k.controllers.Exited(), "they must keep their lease")
	require.NoError(k.t, k.controllers.Kill())
}

// rescale changes the number of pods, which the controllers do only if their watches work.
func (k *kubernetes) rescale() {
	k.scalings++
	want := 2 + k.scalings%5
	k.await("the deployment has its pods", func() error {
		require.NoError(k.t, k.controllers.Exited(), "they must keep their lease")
		body := fmt.Sprintf(`{"spec": {"replicas": %d}}`, want)
		if _, err := k.call(k.t.Context(), http.MethodPatch, deployments+"/web/scale", body); err != nil {
			return err
		}
		list, err := k.call(k.t.Context(), http.MethodGet, pods, "")
		if err == nil && len(list.Items) != want {
			return fmt.Errorf("it has %d, and should have %d", len(list.Items), want)
		}
		return err
	})
}
