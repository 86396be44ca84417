package api

import (
	"net/http"
	"time"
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

	unserved := func(w http.ResponseWriter, r *http.Request) { noRoute(w, r, methodsOf(mux, r)) }
	mux.HandleFunc("GET /pd/api/", unserved)
	mux.HandleFunc("POST /pd/api/", unserved)
	mux.HandleFunc("PUT /pd/api/", unserved)
	mux.HandleFunc("PATCH /pd/api/", unserved)
	mux.HandleFunc("DELETE /pd/api/", unserved)
}

// fixed returns a route that always responds with v.
func fixed(v any) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { reply(w, http.StatusOK, v) }
}
