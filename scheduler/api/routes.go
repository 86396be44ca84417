package api

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// pdRoutes adds the routes that exist for pd-ctl and PD's HTTP client.
func (h *handler) pdRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET /pd/api/v1/ping", fixed(nil))
	mux.HandleFunc("GET /pd/api/v1/status", fixed(map[string]any{"version": h.Version, "start_timestamp": time.Now().Unix()}))
	mux.HandleFunc("GET /pd/api/v1/config/cluster-version", fixed(h.Version))
	mux.HandleFunc("GET /pd/api/v1/cluster", h.cluster)
	mux.HandleFunc("GET /pd/api/v1/cluster/status", h.clusterStatus)

	mux.HandleFunc("GET /pd/api/v1/config/schedule", h.section("schedule"))
	mux.HandleFunc("POST /pd/api/v1/config/schedule", h.changeSection("schedule"))
	mux.HandleFunc("GET /pd/api/v1/config/replicate", h.section("replication"))
	mux.HandleFunc("POST /pd/api/v1/config/replicate", h.changeSection("replication"))

	mux.HandleFunc("GET /pd/api/v1/schedulers", h.schedulers)
	mux.HandleFunc("POST /pd/api/v1/schedulers", h.addScheduler)
	mux.HandleFunc("POST /pd/api/v1/schedulers/{name}", h.pauseScheduler)
	mux.HandleFunc("DELETE /pd/api/v1/schedulers/{name}", h.removeScheduler)
	mux.HandleFunc("GET /pd/api/v1/schedulers/diagnostic", h.diagnose)
	mux.HandleFunc("GET /pd/api/v1/schedulers/diagnostic/{name}", h.diagnose)
	mux.HandleFunc("GET /pd/api/v1/scheduler-config/{name}/list", h.schedulerConfig)
	mux.HandleFunc("POST /pd/api/v1/scheduler-config/{name}/config", h.configureScheduler)
	mux.HandleFunc("DELETE /pd/api/v1/scheduler-config/{name}/delete/{id}", h.removeScheduler)

	mux.HandleFunc("GET /pd/api/v1/hotspot/regions/read", h.hotRegions(reads))
	mux.HandleFunc("GET /pd/api/v1/hotspot/regions/write", h.hotRegions(writes))
	mux.HandleFunc("GET /pd/api/v1/hotspot/stores", h.storeLoads)

	mux.HandleFunc("GET /pd/api/v1/stores/progress", h.progress)
	mux.HandleFunc("GET /pd/api/v1/stores/limit", h.storeLimits)
	mux.HandleFunc("POST /pd/api/v1/stores/limit", h.limitStores)
	mux.HandleFunc("POST /pd/api/v1/store/{id}/limit", h.limitStores)
	mux.HandleFunc("POST /pd/api/v1/store/{id}/label", h.setLabels)
	mux.HandleFunc("DELETE /pd/api/v1/store/{id}/label", h.deleteLabel)
	mux.HandleFunc("GET /pd/api/v1/labels", h.labels)
	mux.HandleFunc("GET /pd/api/v1/labels/stores", h.storesByLabel)

	mux.HandleFunc("GET /pd/api/v1/regions/count", h.regionCount)
	mux.HandleFunc("GET /pd/api/v1/regions/key", h.regionsInRange)
	mux.HandleFunc("GET /pd/api/v1/regions/store/{id}", h.regionsOfStore)
	mux.HandleFunc("GET /pd/api/v1/regions/sibling/{id}", h.siblings)
	mux.HandleFunc("GET /pd/api/v1/regions/{measure}", h.topRegions)
	mux.HandleFunc("GET /pd/api/v1/regions/check/{check}", h.checkRegions)
	mux.HandleFunc("GET /pd/api/v1/regions/check/hist-size", h.histogram(regionMeasures["size"], 10))
	mux.HandleFunc("GET /pd/api/v1/regions/check/hist-keys", h.histogram(regionMeasures["keys"], 10_000))
	mux.HandleFunc("GET /pd/api/v1/regions/range-holes", h.rangeHoles)
	mux.HandleFunc("GET /pd/api/v1/regions/replicated", h.replicated)
	mux.HandleFunc("GET /pd/api/v1/stats/region", h.regionStats)
	mux.HandleFunc("POST /pd/api/v1/regions/split", h.splitRegions)
	mux.HandleFunc("POST /pd/api/v1/regions/scatter", h.scatterRegions)
	mux.HandleFunc("DELETE /pd/api/v1/operators", h.cancelOperators)

	mux.HandleFunc("GET /pd/api/v1/gc/safepoint", h.withGC(serviceSafePoints))
	mux.HandleFunc("DELETE /pd/api/v1/gc/safepoint/{name}", h.withGC(deleteServiceSafePoint))

	mux.HandleFunc("GET /pd/api/", noRoute)
	mux.HandleFunc("POST /pd/api/", noRoute)
	mux.HandleFunc("PUT /pd/api/", noRoute)
	mux.HandleFunc("PATCH /pd/api/", noRoute)
	mux.HandleFunc("DELETE /pd/api/", noRoute)
}

// fixed returns a route that always responds with v.
func fixed(v any) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { reply(w, http.StatusOK, v) }
}

// missingFeatures names the features of PD that Flotilla lacks, by a part of their paths.
var missingFeatures = []struct{ path, feature string }{
	{"/keyspace", "keyspaces"},
	{"/affinity-groups", "affinity groups"},
	{"/v2/ms/", "microservices"},
	{"/config/rule", "placement rules; use replication.max-replicas and replication.location-labels"},
	{"/config/placement-rule", "placement rules; use replication.max-replicas and replication.location-labels"},
	{"/config/region-label", "region labels"},
	{"/config/label-property", "label properties; use evict-leader-scheduler"},
	{"/config/replication-mode", "replication modes"},
	{"/min-resolved-ts", "resolved timestamps"},
	{"/hotspot/buckets", "buckets"},
	{"/hotspot/regions/history", "history of hot regions"},
	{"/accelerate-schedule", "priorities for key ranges"},
	{"/admin/cluster/markers", "restore modes"},
	{"/admin/reset-ts", "manual reset of timestamps; see recover-cluster-id"},
	{"/admin/base-alloc-id", "manual reset of ids; see recover-cluster-id"},
	{"/job", "scheduler jobs"},
	{"/weight", "store weights"},
}

// noRoute answers the routes that are not served. The status is 404, because PD's client retries
// most others.
func noRoute(w http.ResponseWriter, r *http.Request) {
	var feature string
	for _, m := range missingFeatures {
		if feature == "" && strings.Contains(r.URL.Path, m.path) {
			feature = m.feature
		}
	}
	reply(w, http.StatusNotFound, admin.Error{
		Message: fmt.Sprintf("%s %s is not served: Flotilla has no %s", r.Method, r.URL.Path, cmp.Or(feature, "such route")),
		NoRoute: true,
	})
}
