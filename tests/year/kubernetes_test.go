//go:build linux

package year

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/controlplane"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	configMaps  = "/api/v1/namespaces/default/configmaps"
	pods        = "/api/v1/namespaces/default/pods"
	deployments = "/apis/apps/v1/namespaces/default/deployments"

	deployment = `{"metadata": {"name": "web"}, "spec": {
		"selector": {"matchLabels": {"app": "web"}},
		"template": {
			"metadata": {"labels": {"app": "web"}},
			"spec": {"containers": [{"name": "web", "image": "never-pulled"}]}}}}`
)

const kubernetesName = "Kubernetes"

// kubernetes is a control plane, and a program that counts in a ConfigMap.
type kubernetes struct {
	*site
	counter           *counter
	writers, watchers *crew

	plane               atomic.Pointer[controlplane.Plane]
	server, controllers *process.Process
	starts, scalings    int
}

// object has the fields of Kubernetes's objects and lists that the test reads.
type object struct {
	Metadata struct{ ResourceVersion string }
	Data     struct {
		N int64 `json:",string"`
	}
	Items []object
}

func newKubernetes(s *site, p *pulses) *kubernetes {
	return &kubernetes{site: s, counter: newCounter(s.t, p, kubernetesName)}
}

func (k *kubernetes) start() {
	k.replaceServer()
	ctx := k.t.Context()
	if k.starts == 1 {
		k.await("the ConfigMap exists", func() error {
			_, err := k.call(ctx, http.MethodPost, configMaps, `{"metadata": {"name": "counter"}, "data": {"n": "0"}}`)
			return err
		})
		_, err := k.call(ctx, http.MethodPost, deployments, deployment)
		require.NoError(k.t, err)
	}

	list, err := k.call(ctx, http.MethodGet, configMaps+"?fieldSelector=metadata.name=counter", "")
	require.NoError(k.t, err)
	require.Len(k.t, list.Items, 1)
	k.counter.seen.Store(list.Items[0].Data.N)

	k.writers, k.watchers = newCrew(k.t), newCrew(k.t)
	version := list.Metadata.ResourceVersion
	k.watchers.repeat("Kubernetes's watch", 50*time.Millisecond, func(ctx context.Context) error { return k.watch(ctx, &version) })
	k.counter.count(k.writers, k)
}

func (k *kubernetes) stop() {
	k.writers.stop()
	k.counter.awaitEvents()
	k.watchers.stop()
	k.endServer()
}

// replaceServer starts an API server with the present endpoints, and then ends the one before it.
func (k *kubernetes) replaceServer() {
	k.starts++
	plane, folder := controlplane.New(k.t, process.Loopback(6443+k.starts)), k.folder("kube")
	server, err := startProgram(plane.Server(fmt.Sprint("apiserver-", k.starts), logs,
		"--etcd-servers="+strings.Join(k.endpoints("kube"), ","),
		"--etcd-cafile="+folder+"/ca.pem", "--etcd-certfile="+folder+"/cert.pem", "--etcd-keyfile="+folder+"/key.pem",
		"--etcd-compaction-interval=1m", "--event-ttl=2m"))
	require.NoError(k.t, err)
	k.await("the API server is ready", func() error {
		_, err := send(k.t.Context(), plane, http.MethodGet, "/readyz", "")
		return err
	})

	k.plane.Store(plane)
	k.endServer()
	k.server = server

	k.controllers, err = startProgram(plane.Controllers(fmt.Sprint("controllers-", k.starts), logs,
		"--leader-elect-renew-deadline=25s", "--leader-elect-lease-duration=30s")) // as the manual recommends
	require.NoError(k.t, err)
}

func (k *kubernetes) endServer() {
	if k.server != nil {
		require.NoError(k.t, k.controllers.Exited(), "they must keep their lease")
		require.NoError(k.t, errors.Join(k.controllers.Kill(), k.server.Kill()))
		k.server = nil
	}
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

func send(ctx context.Context, plane *controlplane.Plane, method, path, body string) ([]byte, error) {
	response, err := plane.Send(ctx, method, path, body)
	if err != nil {
		return nil, err
	}
	return bodyOf(response)
}

// bodyOf reads a response, and returns an error unless that reports a success.
func bodyOf(response *http.Response) ([]byte, error) {
	defer func() { _ = response.Body.Close() }() // read to the end or given up
	body, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("%s: %s: %s", response.Request.URL, response.Status, body)
	}
	return body, err
}

func (k *kubernetes) call(ctx context.Context, method, path, body string) (o object, _ error) {
	text, err := send(ctx, k.plane.Load(), method, path, body)
	if err != nil {
		return o, err
	}
	return o, json.Unmarshal(text, &o)
}

func (k *kubernetes) read(ctx context.Context) (int64, error) {
	o, err := k.call(ctx, http.MethodGet, configMaps+"/counter", "")
	return o.Data.N, err
}

func (k *kubernetes) advance(ctx context.Context, from int64) error {
	_, err := k.call(ctx, http.MethodPatch, configMaps+"/counter", fmt.Sprintf(
		`[{"op": "test", "path": "/data/n", "value": "%d"}, {"op": "replace", "path": "/data/n", "value": "%d"}]`, from, from+1))
	return err
}

// watch continues after the last event, as an informer does. An informer would list again after an
// error, but this watch must not miss anything.
func (k *kubernetes) watch(ctx context.Context, version *string) error {
	response, err := k.plane.Load().Send(ctx, http.MethodGet,
		configMaps+"?watch=1&fieldSelector=metadata.name=counter&resourceVersion="+*version, "")
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // given up

	for events := json.NewDecoder(response.Body); ; {
		var e struct {
			Type   string
			Object json.RawMessage
		}
		if err := events.Decode(&e); err != nil {
			return err
		}

		var o object
		if e.Type != "MODIFIED" || json.Unmarshal(e.Object, &o) != nil {
			return fmt.Errorf("%s: %s %s", response.Status, e.Type, e.Object)
		}
		*version = o.Metadata.ResourceVersion
		k.counter.see(o.Data.N)
	}
}
