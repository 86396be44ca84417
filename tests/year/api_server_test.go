//go:build linux

package year

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/controlplane"
	"github.com/flotillakv/flotilla/tests/process"
)

const configMaps = "/api/v1/namespaces/default/configmaps"

// An apiServer is a kube-apiserver, and a program that counts in a ConfigMap.
type apiServer struct {
	*site
	counter           *counter
	writers, watchers *crew

	storage func() []string // the flags that name the present endpoints
	port    int             // each process gets the next one
	plane   atomic.Pointer[controlplane.Plane]
	running *process.Process

	relisted atomic.Bool // since the last event of the campaign
}

// object has the fields of Kubernetes's objects and lists that the test reads.
type object struct {
	Metadata struct{ ResourceVersion string }
	Data     struct {
		N int64 `json:",string"`
	}
	Items []object
}

func (a *apiServer) start() {
	first := a.plane.Load() == nil
	a.replace()
	ctx := a.t.Context()
	if first {
		a.await("the ConfigMap exists", func() error {
			_, err := a.call(ctx, http.MethodPost, configMaps, `{"metadata": {"name": "counter"}, "data": {"n": "0"}}`)
			return err
		})
	}

	var version string
	require.NoError(a.t, a.list(ctx, &version))

	a.writers, a.watchers = newCrew(a.t), newCrew(a.t)
	a.watchers.repeat("the watch of "+a.counter.name, 50*time.Millisecond, func(ctx context.Context) error { return a.watch(ctx, &version) })
	a.counter.count(a.writers, a)
}

func (a *apiServer) stop() {
	a.writers.stop()
	a.counter.awaitEvents()
	a.watchers.stop()
	require.NoError(a.t, a.running.Kill())
	a.running = nil
}

// replace starts a process with the present endpoints, and then ends the one before it.
func (a *apiServer) replace() {
	a.port++
	plane := controlplane.New(a.t, process.Loopback(a.port))
	flags := append(a.storage(), "--etcd-compaction-interval=1m", "--event-ttl=2m")
	next, err := startProgram(plane.Server(fmt.Sprint("apiserver-", a.port), logs, flags...))
	require.NoError(a.t, err)
	a.await("the API server is ready", func() error {
		_, err := send(a.t.Context(), plane, http.MethodGet, "/readyz", "")
		return err
	})

	a.plane.Store(plane)
	if a.running != nil {
		require.NoError(a.t, a.running.Kill())
	}
	a.running = next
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

func (a *apiServer) call(ctx context.Context, method, path, body string) (o object, _ error) {
	text, err := send(ctx, a.plane.Load(), method, path, body)
	if err != nil {
		return o, err
	}
	return o, json.Unmarshal(text, &o)
}

func (a *apiServer) read(ctx context.Context) (int64, error) {
	o, err := a.call(ctx, http.MethodGet, configMaps+"/counter", "")
	return o.Data.N, err
}

func (a *apiServer) advance(ctx context.Context, from int64) error {
	_, err := a.call(ctx, http.MethodPatch, configMaps+"/counter", fmt.Sprintf(
		`[{"op": "test", "path": "/data/n", "value": "%d"}, {"op": "replace", "path": "/data/n", "value": "%d"}]`, from, from+1))
	return err
}

// list moves the watch to the present.
func (a *apiServer) list(ctx context.Context, version *string) error {
	list, err := a.call(ctx, http.MethodGet, configMaps+"?fieldSelector=metadata.name=counter", "")
	if err != nil {
		return err
	}
	if len(list.Items) != 1 {
		return fmt.Errorf("the list has %d counters", len(list.Items))
	}

	*version = list.Metadata.ResourceVersion
	a.counter.seen.Store(list.Items[0].Data.N)
	return nil
}

// watch continues after the last event, and lists again if the API server has dropped that, as an
// informer does.
func (a *apiServer) watch(ctx context.Context, version *string) error {
	response, err := a.plane.Load().Send(ctx, http.MethodGet,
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

		if e.Type == "ERROR" && bytes.Contains(e.Object, []byte(`"reason":"Expired"`)) {
			a.t.Logf("%s must list again: %s", a.counter.name, e.Object)
			a.relisted.Store(true)
			return a.list(ctx, version)
		}

		var o object
		if e.Type != "MODIFIED" || json.Unmarshal(e.Object, &o) != nil {
			return fmt.Errorf("%s: %s %s", response.Status, e.Type, e.Object)
		}
		*version = o.Metadata.ResourceVersion
		a.counter.see(o.Data.N)
	}
}
