package server_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/probe"
	"github.com/flotillakv/flotilla/kv/server"
)

func page(t *testing.T, h http.Handler, path string) (int, string) {
	t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	body, err := io.ReadAll(w.Result().Body)
	require.NoError(t, err)
	return w.Code, string(body)
}

func TestStatusPages(t *testing.T) {
	registry := prometheus.NewRegistry()
	server.NewMetrics(registry)
	ready := []probe.Check{{Name: "scheduler", OK: true}, {Name: "log", OK: true, What: "synced"}}
	h := server.NewStatus(server.StatusOptions{
		Gatherer: registry,
		Ready:    func() []probe.Check { return ready },
		Status:   func() any { return map[string]int{"regions": 3} },
		Config: func() any {
			return server.ConfigPage(map[string]any{
				"addr": "127.0.0.1:20160", "storage": map[string]any{"engine": ""},
				"coprocessor": map[string]any{"region-max-size": "144MiB", "region-split-keys": 960000},
			})
		},
	})

	code, body := page(t, h, "/livez")
	require.Equal(t, 200, code)
	require.Equal(t, "ok\n", body)
	code, body = page(t, h, "/readyz")
	require.Equal(t, 200, code)
	require.Equal(t, "ok\n", body)
	_, body = page(t, h, "/readyz?verbose")
	require.Equal(t, "[+]scheduler\n[+]log: synced\nok\n", body)
	ready[1] = probe.Check{Name: "log", What: "behind"}
	code, body = page(t, h, "/readyz")
	require.Equal(t, 503, code)
	require.Equal(t, "[-]log: behind\n", body)

	_, body = page(t, h, "/metrics")
	require.Contains(t, body, "flotilla_server_batch_streams 0")
	_, body = page(t, h, "/status")
	require.JSONEq(t, `{"regions":3}`, body)
	code, _ = page(t, h, "/debug/pprof/goroutine?debug=1")
	require.Equal(t, 200, code)
	code, _ = page(t, h, "/nothing")
	require.Equal(t, 404, code)

	_, body = page(t, h, "/config")
	var config map[string]any
	require.NoError(t, json.Unmarshal([]byte(body), &config))
	require.Equal(t, "127.0.0.1:20160", config["addr"])
	storage := config["storage"].(map[string]any)
	require.EqualValues(t, 1, storage["api-version"])
	require.Equal(t, "", storage["engine"], "a setting of its own stays")
	coprocessor := config["coprocessor"].(map[string]any)
	require.Equal(t, "144MiB", coprocessor["region-max-size"])
	require.EqualValues(t, 960000, coprocessor["region-split-keys"])
}

func TestPageThatCannotBeShown(t *testing.T) {
	h := server.NewStatus(server.StatusOptions{Status: func() any { return make(chan int) }})
	code, _ := page(t, h, "/status")
	require.Equal(t, 500, code)
	code, _ = page(t, h, "/config")
	require.Equal(t, 404, code)
}

func TestAReplicaIsDiscarded(t *testing.T) {
	given := uint64(0)
	h := server.NewStatus(server.StatusOptions{
		Discard: func(_ context.Context, region uint64) error {
			if region != 7 {
				return errors.New("not here")
			}
			given = region
			return nil
		},
	})
	post := func(path string) (int, string) {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodPost, path, nil))
		return w.Code, w.Body.String()
	}
	code, _ := post("/regions/seven/discard")
	require.Equal(t, 400, code)
	code, body := post("/regions/8/discard")
	require.Equal(t, 409, code)
	require.JSONEq(t, `{"error":"not here"}`, body)
	code, _ = post("/regions/7/discard")
	require.Equal(t, 200, code)
	require.EqualValues(t, 7, given)
}
