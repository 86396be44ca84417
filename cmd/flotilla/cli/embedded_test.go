package cli

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/tests/process"
)

func startTestCluster(t *testing.T, engine string) (*embedded.Cluster, embedded.Options, *client.Client) {
	t.Helper()
	o := testOptions(t, engine)
	cluster, c := startWith(t, o)
	return cluster, o, c
}

func testOptions(t *testing.T, engine string) embedded.Options {
	t.Helper()
	offset, err := process.FreeOffset(3)
	require.NoError(t, err)
	return embedded.Options{
		Stores: 3, FixedPorts: true, PortOffset: offset, Dir: t.TempDir(), Engine: engine,
		AdjustScheduler: func(o *server.Options) { o.Config.Lease = server.MaxLease },
	}
}

func startWith(t *testing.T, o embedded.Options) (*embedded.Cluster, *client.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cluster, err := embedded.Start(ctx, o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, cluster.Close(context.Background())) })
	c, err := cluster.Client(ctx)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	require.NoError(t, cluster.WaitReady(ctx))
	return cluster, c
}

// The pages of a store's status port.
func TestStatusPages(t *testing.T) {
	testlength.SkipIfShort(t)
	cluster, _, _ := startTestCluster(t, node.Badger)
	get := func(path string) (int, string) {
		response, err := http.Get("http://" + cluster.Stores()[0].StatusAddr() + path)
		require.NoError(t, err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return response.StatusCode, string(text)
	}
	for path, want := range map[string]string{
		"/livez":          "ok\n",
		"/readyz":         "ok\n",
		"/metrics":        "flotilla_",
		"/debug/pprof/":   "goroutine",
		"/status":         `"regions"`,
		"/config":         `"data-dir"`,
		"/readyz?verbose": "[+]joined",
	} {
		code, text := get(path)
		require.Equal(t, http.StatusOK, code, path)
		require.Contains(t, text, want, path)
	}
	_, text := get("/config")
	var page map[string]map[string]any
	require.NoError(t, json.Unmarshal([]byte(text), &page))
	require.Equal(t, "8MiB", page["raftstore"]["raft-entry-max-size"])
	require.Equal(t, "384MiB", page["coprocessor"]["region-max-size"])

	response, err := http.Post("http://"+cluster.Stores()[0].StatusAddr()+"/config", "application/json", strings.NewReader(`{"server.concurrent-send-snap-limit": 371}`))
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Equal(t, http.StatusOK, response.StatusCode)
	_, text = get("/status")
	require.Contains(t, text, `"at_once": 371`)
}
