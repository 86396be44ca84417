package api

import (
	"net/http"
	"time"
)

// addRoutes adds all routes but those of package probe.
func (h *handler) addRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET /pd/api/v1/flotilla/health", h.clusterHealth)
	mux.HandleFunc("GET /pd/api/v1/version", fixed(map[string]string{"version": h.Version}))
	mux.HandleFunc("GET /pd/api/v1/ping", fixed(nil))
	mux.HandleFunc("GET /pd/api/v1/status", fixed(map[string]any{"version": h.Version, "start_timestamp": time.Now().Unix()}))
	mux.HandleFunc("GET /pd/api/v1/cluster", h.cluster)
	mux.HandleFunc("GET /pd/api/v1/cluster/status", h.clusterStatus)

	mux.HandleFunc("GET /config", h.settings)
	mux.HandleFunc("POST /config", h.changeSettings)
	mux.HandleFunc("GET /pd/api/v1/config", h.pdSettings)
	mux.HandleFunc("POST /pd/api/v1/config", h.changeSettings)
	mux.HandleFunc("POST /pd/api/v1/admin/log", h.setLogLevel)
	mux.HandleFunc("GET /pd/api/v1/flotilla/settings", h.listSettings)
	mux.HandleFunc("POST /pd/api/v1/flotilla/settings/confirm", h.confirmSettings)
	mux.HandleFunc("GET /pd/api/v1/config/cluster-version", fixed(h.Version))
	mux.HandleFunc("GET /pd/api/v1/config/schedule", h.section("schedule"))
	mux.HandleFunc("POST /pd/api/v1/config/schedule", h.changeSection("schedule"))
	mux.HandleFunc("GET /pd/api/v1/config/replicate", h.section("replication"))
	mux.HandleFunc("POST /pd/api/v1/config/replicate", h.changeSection("replication"))

	mux.HandleFunc("GET /pd/api/v1/members", h.withMembers(h.members))
	mux.HandleFunc("POST /pd/api/v1/flotilla/members", h.withMembers(h.addMember))
	mux.HandleFunc("POST /pd/api/v1/members/name/{name}", h.withMembers(h.setPriority))
	mux.HandleFunc("DELETE /pd/api/v1/members/name/{name}", h.withMembers(h.removeMember))
	mux.HandleFunc("DELETE /pd/api/v1/members/id/{id}", h.withMembers(h.removeMember))
	mux.HandleFunc("GET /pd/api/v1/leader", h.withMembers(h.leader))
	mux.HandleFunc("POST /pd/api/v1/leader/resign", h.withMembers(h.resign))
	mux.HandleFunc("POST /pd/api/v1/leader/transfer/{name}", h.withMembers(h.transferLeader))
	mux.HandleFunc("GET /pd/api/v1/health", h.withMembers(h.health))

	mux.HandleFunc("GET /pd/api/v1/stores", h.stores)
	mux.HandleFunc("GET /pd/api/v1/stores/check", h.storesByName)
	mux.HandleFunc("DELETE /pd/api/v1/stores/remove-tombstone", h.forgetStores)
	mux.HandleFunc("GET /pd/api/v1/store/{id}", h.store)
	mux.HandleFunc("DELETE /pd/api/v1/store/{id}", h.removeStore)
	mux.HandleFunc("POST /pd/api/v1/store/{id}/state", h.keepStore)
	mux.HandleFunc("GET /pd/api/v1/stores/progress", h.progress)
	mux.HandleFunc("GET /pd/api/v1/stores/limit", h.storeLimits)
	mux.HandleFunc("POST /pd/api/v1/stores/limit", h.limitStores)
	mux.HandleFunc("POST /pd/api/v1/store/{id}/limit", h.limitStores)
	mux.HandleFunc("POST /pd/api/v1/store/{id}/label", h.setLabels)
	mux.HandleFunc("DELETE /pd/api/v1/store/{id}/label", h.deleteLabel)
	mux.HandleFunc("GET /pd/api/v1/labels", h.labels)
	mux.HandleFunc("GET /pd/api/v1/labels/stores", h.storesByLabel)

	mux.HandleFunc("GET /pd/api/v1/regions", h.regions)
	mux.HandleFunc("GET /pd/api/v1/region/id/{id}", h.regionByID)
	mux.HandleFunc("GET /pd/api/v1/region/key/{key}", h.regionByKey)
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

	mux.HandleFunc("GET /pd/api/v1/operators", h.operators)
	mux.HandleFunc("GET /pd/api/v1/operators/records", h.operatorRecords)
	mux.HandleFunc("GET /pd/api/v1/operators/{id}", h.operatorOf)
	mux.HandleFunc("POST /pd/api/v1/operators", h.addOperator)
	mux.HandleFunc("DELETE /pd/api/v1/operators/{id}", h.cancelOperator)
	mux.HandleFunc("DELETE /pd/api/v1/operators", h.cancelOperators)

	mux.HandleFunc("GET /pd/api/v1/flotilla/explain/region/{id}", h.explain((*explainer).region))
	mux.HandleFunc("GET /pd/api/v1/flotilla/explain/store/{id}", h.explain((*explainer).store))
	mux.HandleFunc("GET /pd/api/v1/flotilla/explain/scheduler/{name}", h.explain((*explainer).scheduler))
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

	mux.HandleFunc("GET /pd/api/v1/flotilla/gc", h.withGC(h.showGC))
	mux.HandleFunc("POST /pd/api/v1/flotilla/gc/run", h.withGC(h.runGC))
	mux.HandleFunc("POST /pd/api/v1/flotilla/gc/holds", h.withGC(setHold))
	mux.HandleFunc("DELETE /pd/api/v1/flotilla/gc/holds", h.withGC(releaseHold))
	mux.HandleFunc("GET /pd/api/v1/gc/safepoint", h.withGC(serviceSafePoints))
	mux.HandleFunc("DELETE /pd/api/v1/gc/safepoint/{name}", h.withGC(deleteServiceSafePoint))
	mux.HandleFunc("POST /pd/api/v1/flotilla/transactions/{start}/end", h.endTransaction)

	mux.HandleFunc("POST /pd/api/v1/admin/unsafe/remove-failed-stores", h.removeFailedStores)
	mux.HandleFunc("GET /pd/api/v1/admin/unsafe/remove-failed-stores/show", h.recovery)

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
