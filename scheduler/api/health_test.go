package api_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/probe"
	"github.com/flotillakv/flotilla/scheduler/api"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/health/healthtest"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// The API, the metrics and /readyz tell the same of a cluster. None of it makes the scheduler
// unready.
func TestHealthIsServed(t *testing.T) {
	model, err := cluster.Load(t.Context(), cluster.Options{ID: 7720682323750397883, KV: storage.NewMemory(), Env: env.Real()})
	require.NoError(t, err)
	var report *health.Report // as of the leader
	reg := prometheus.NewRegistry()
	reg.MustRegister(api.HealthMetrics(func() *health.Report { return report }))
	h := api.New(api.Options{
		Gatherer: reg,
		Cluster:  func() *cluster.Cluster { return model },
		Health:   func() *health.Report { return report },
		Checks:   func() []probe.Check { return []probe.Check{{Name: "leader", OK: true}} },
	})
	get := func(path string, code int) string {
		t.Helper()
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		require.Equal(t, code, w.Code)
		return w.Body.String()
	}
	require.Contains(t, get("/pd/api/v1/flotilla/health", http.StatusServiceUnavailable), "not leader")
	require.Empty(t, get("/metrics", http.StatusOK), "only the leader exports health")

	for _, c := range healthtest.Cases() {
		t.Run(c.Name, func(t *testing.T) {
			report = health.Judge(c.State)
			require.Equal(t, "[+] leader ok\n[i] cluster "+c.Summary+"\nok\n", get("/readyz?verbose", http.StatusOK))
			require.Equal(t, "ok\n", get("/readyz", http.StatusOK))

			var shown struct {
				ID     uint64 `json:"cluster_id"`
				IDText string `json:"cluster_id_text"`
				health.Report
			}
			require.NoError(t, json.Unmarshal([]byte(get("/pd/api/v1/flotilla/health", http.StatusOK)), &shown))
			require.EqualValues(t, 7720682323750397883, shown.ID)
			require.Equal(t, "7720682323750397883", shown.IDText)
			require.Equal(t, c.Summary, shown.Summary)
			require.Equal(t, c.Counts, shown.Counts)

			healthy := 0
			if c.Healthy {
				healthy = 1
			}
			metrics := get("/metrics", http.StatusOK)
			for name, value := range map[string]int{
				"healthy": healthy, "stores": c.Counts.Stores, "stores_down": c.Counts.StoresDown, "stores_leaving": c.Counts.StoresLeaving,
				"stores_disk_full": c.Counts.StoresFull, "regions": c.Counts.Regions, "regions_without_majority": c.Counts.WithoutMajority,
				"regions_without_leader": c.Counts.WithoutLeader, "regions_short_of_replicas": c.Counts.Short, "unknown_ranges": c.Counts.Gaps,
			} {
				require.Contains(t, metrics, fmt.Sprintf("\nflotilla_scheduler_%s %d\n", name, value))
			}
		})
	}

	require.Contains(t, get("/metrics", http.StatusOK), "\nflotilla_scheduler_settings_unconfirmed 0\n")
	report = &health.Report{Healthy: true, Unconfirmed: "no store has a copy"}
	require.Contains(t, get("/metrics", http.StatusOK), "\nflotilla_scheduler_settings_unconfirmed 1\n")
}
