//go:build unix

package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/controlplane"
	"github.com/flotillakv/flotilla/tests/process"
)

// controlPlane is an API server and a controller manager.
type controlPlane struct {
	*site
	plane               *controlplane.Plane
	server, controllers *process.Process
}

// object has the fields of Kubernetes's objects and lists that the test reads.
type object struct {
	Metadata struct {
		Name, UID       string
		ResourceVersion int64 `json:",string"`
		Continue        string
	}
	Data  map[string]string
	Items []object
	Code  int // of a failure
}

func newControlPlane(s *site) *controlPlane {
	return &controlPlane{site: s, plane: controlplane.New(s.t, s.freeAddress())}
}

// startServer starts the API server. The name tells its log from that of an earlier start.
func (k *controlPlane) startServer(name string, storageFlags ...string) {
	k.server = k.launch(k.plane.Server("apiserver-on-"+name, k.Dir, append(storageFlags, "--etcd-compaction-interval=15s")...))
	k.await(http.MethodGet, "/readyz", "", http.StatusOK)
}

// startControllers starts the controller manager. It exits if it cannot renew its lease, so the lease
// must outlast the moves and the faults on a busy machine.
func (k *controlPlane) startControllers() {
	k.controllers = k.launch(k.plane.Controllers("controllers", k.Dir,
		"--leader-elect-lease-duration=5m", "--leader-elect-renew-deadline=4m"))
}

// call sends one request, and fails unless the response has the status.
func (k *controlPlane) call(method, path, body string, status int) (o object, _ error) {
	response, err := k.plane.Send(k.ctx, method, path, body)
	if err != nil {
		return o, err
	}
	defer func() { _ = response.Body.Close() }() // read to the end or given up

	text, err := io.ReadAll(response.Body)
	if response.StatusCode != status {
		return o, fmt.Errorf("%s %s: %s: %s", method, path, response.Status, text)
	}
	if err == nil && response.Header.Get("Content-Type") == "application/json" {
		err = json.Unmarshal(text, &o)
	}
	return o, err
}

// await repeats a request until the response has the status.
func (k *controlPlane) await(method, path, body string, status int) (o object) {
	k.t.Helper()
	wait.NoError(k.t, fmt.Sprint(method, " ", path, " returns ", status), func() (err error) {
		require.NoError(k.t, k.server.Exited())
		o, err = k.call(method, path, body, status)
		return err
	})
	return o
}

func (k *controlPlane) create(path, body string) object {
	k.t.Helper()
	o, err := k.call(http.MethodPost, path, body, http.StatusCreated)
	require.NoError(k.t, err)
	return o
}

// list reads a collection in small pages, and returns it with its resource version.
func (k *controlPlane) list(path string) (all []object, version int64) {
	k.t.Helper()
	wait.NoError(k.t, "a list of "+path, func() error {
		all = nil
		for next := ""; ; {
			page, err := k.call(http.MethodGet, path+"?limit=7&continue="+next, "", http.StatusOK)
			all, version, next = append(all, page.Items...), page.Metadata.ResourceVersion, page.Metadata.Continue
			if err != nil || next == "" {
				return err
			}
		}
	})
	return all, version
}

type event struct {
	Type   string
	Object object
}

// watch follows a collection as an informer does: when the server ends the response, it continues
// after the last event. The function that it returns waits for the next event.
func (k *controlPlane) watch(path string, version int64) func() event {
	open := func() (events *json.Decoder) {
		ctx, cancel := context.WithTimeout(k.ctx, wait.Deadline)
		k.t.Cleanup(cancel) // closes the body

		wait.NoError(k.t, "a watch of "+path, func() error {
			response, err := k.plane.Send(ctx, http.MethodGet, fmt.Sprint(path, "?watch=1&resourceVersion=", version), "")
			require.NoError(k.t, err)
			if response.StatusCode != http.StatusOK { // while the server fills its cache
				_ = response.Body.Close()
				return fmt.Errorf("status %s", response.Status)
			}
			events = json.NewDecoder(response.Body)
			return nil
		})
		return events
	}

	events := open()
	return func() (e event) {
		err := events.Decode(&e)
		for err == io.EOF {
			events = open()
			err = events.Decode(&e)
		}
		require.NoError(k.t, err)

		version = e.Object.Metadata.ResourceVersion
		return e
	}
}
