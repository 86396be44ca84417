package api

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// missingFeature is a feature of PD that Flotilla lacks, with a part of the paths of its routes.
type missingFeature struct{ path, name string }

var missingFeatures = []missingFeature{
	{"/keyspace-groups", "keyspace groups"},
	{"/regions/keyspace", "list of a keyspace's regions; flotilla keyspace show counts them"},
	{"/affinity-groups", "affinity groups"},
	{"/v2/ms/", "microservices"},
	{"/config/rule", "placement rules; use replication.max-replicas and replication.location-labels"},
	{"/config/placement-rule", "placement rules; use replication.max-replicas and replication.location-labels"},
	{"/config/region-label", "region labels"},
	{"/config/label-property", "label properties; use evict-leader-scheduler"},
	{"/config/replication-mode", "replication modes"},
	{"/hotspot/buckets", "buckets"},
	{"/hotspot/regions/history", "history of hot regions"},
	{"/accelerate-schedule", "priorities for key ranges"},
	{"/admin/cluster/markers", "restore modes"},
	{"/admin/reset-ts", "manual reset of timestamps; see recover-cluster-id"},
	{"/admin/base-alloc-id", "manual reset of ids; see recover-cluster-id"},
	{"/job", "scheduler jobs"},
	{"/weight", "store weights"},
}

// methodsOf returns the methods with which the path of a request is served.
func methodsOf(mux *http.ServeMux, r *http.Request) []string {
	return slices.DeleteFunc([]string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete}, func(method string) bool {
		_, pattern := mux.Handler(&http.Request{Method: method, URL: r.URL})
		return pattern == method+" /pd/api/"
	})
}

// noRoute answers a request that is not served. A missing feature has the status 404, because PD's
// client retries most others.
func noRoute(w http.ResponseWriter, r *http.Request, allowed []string) {
	code, why := http.StatusNotFound, "Flotilla has no such route"
	if i := slices.IndexFunc(missingFeatures, func(m missingFeature) bool { return strings.Contains(r.URL.Path, m.path) }); i >= 0 {
		why = "Flotilla has no " + missingFeatures[i].name
	} else if len(allowed) > 0 {
		w.Header().Set("Allow", strings.Join(allowed, ", "))
		code, why = http.StatusMethodNotAllowed, "use "+strings.Join(allowed, " or ")
	}
	reply(w, code, admin.Error{Message: fmt.Sprintf("%s %s is not served: %s", r.Method, r.URL.Path, why), NoRoute: code == http.StatusNotFound})
}
