package api

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/probe"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// Options connects the handler to a scheduler.
type Options struct {
	Gatherer    prometheus.Gatherer
	Members     func() (*pdpb.GetMembersResponse, error)
	Roster      Roster
	Cluster     func() *cluster.Cluster         // nil when this member does not lead
	Coordinator func() *coordinator.Coordinator // nil when this member does not lead
	GC          func() *gc.Collector            // nil when this member does not lead
	Health      func() *health.Report           // nil when this member does not lead
	SplitAt     func(ctx context.Context, keys [][]byte) (percent uint64, regions []uint64, err error)
	Checks      func() []probe.Check
	Config      func() map[string]any
	Change      func(context.Context, map[string]json.RawMessage) error // applies all settings or none
	Version     string
}

type handler struct{ Options }

// New returns the handler for all routes. A route that changes something must not be GET: the port
// admits only administrators to the other methods (security.TLS.Guard).
func New(o Options) http.Handler {
	h := &handler{o}
	mux := probe.NewMux(probe.Options{
		Gatherer: o.Gatherer,
		Ready:    probe.Probe{Checks: o.Checks, Format: formatCheck, Info: h.clusterInfo},
	})
	mux.HandleFunc("GET /config", h.settings)
	mux.HandleFunc("POST /config", h.changeSettings)
	mux.HandleFunc("GET /pd/api/v1/config", h.pdSettings)
	mux.HandleFunc("POST /pd/api/v1/config", h.changeSettings)
	mux.HandleFunc("POST /pd/api/v1/admin/log", h.setLogLevel)
	mux.HandleFunc("GET /pd/api/v1/members", h.withMembers(h.members))
	mux.HandleFunc("POST /pd/api/v1/flotilla/members", h.withMembers(h.addMember))
	mux.HandleFunc("POST /pd/api/v1/members/name/{name}", h.withMembers(h.setPriority))
	mux.HandleFunc("DELETE /pd/api/v1/members/name/{name}", h.withMembers(h.removeMember))
	mux.HandleFunc("DELETE /pd/api/v1/members/id/{id}", h.withMembers(h.removeMember))
	mux.HandleFunc("GET /pd/api/v1/leader", h.withMembers(h.leader))
	mux.HandleFunc("POST /pd/api/v1/leader/resign", h.withMembers(h.resign))
	mux.HandleFunc("POST /pd/api/v1/leader/transfer/{name}", h.withMembers(h.transferLeader))
	mux.HandleFunc("GET /pd/api/v1/health", h.withMembers(h.health))
	mux.HandleFunc("GET /pd/api/v1/flotilla/health", h.clusterHealth)
	mux.HandleFunc("GET /pd/api/v1/flotilla/gc", h.withGC(showGC))
	mux.HandleFunc("POST /pd/api/v1/flotilla/gc/run", h.withGC(runGC))
	mux.HandleFunc("POST /pd/api/v1/flotilla/gc/holds", h.withGC(setHold))
	mux.HandleFunc("DELETE /pd/api/v1/flotilla/gc/holds", h.withGC(releaseHold))
	mux.HandleFunc("GET /pd/api/v1/stores", h.stores)
	mux.HandleFunc("GET /pd/api/v1/stores/check", h.storesByName)
	mux.HandleFunc("DELETE /pd/api/v1/stores/remove-tombstone", h.forgetStores)
	mux.HandleFunc("GET /pd/api/v1/store/{id}", h.store)
	mux.HandleFunc("DELETE /pd/api/v1/store/{id}", h.removeStore)
	mux.HandleFunc("POST /pd/api/v1/store/{id}/state", h.keepStore)
	mux.HandleFunc("GET /pd/api/v1/regions", h.regions)
	mux.HandleFunc("GET /pd/api/v1/region/id/{id}", h.regionByID)
	mux.HandleFunc("GET /pd/api/v1/region/key/{key}", h.regionByKey)
	mux.HandleFunc("GET /pd/api/v1/operators", h.operators)
	mux.HandleFunc("GET /pd/api/v1/operators/records", h.operatorRecords)
	mux.HandleFunc("GET /pd/api/v1/operators/{id}", h.operatorOf)
	mux.HandleFunc("POST /pd/api/v1/operators", h.addOperator)
	mux.HandleFunc("DELETE /pd/api/v1/operators/{id}", h.cancelOperator)
	mux.HandleFunc("POST /pd/api/v1/admin/unsafe/remove-failed-stores", h.removeFailedStores)
	mux.HandleFunc("GET /pd/api/v1/admin/unsafe/remove-failed-stores/show", h.recovery)
	mux.HandleFunc("GET /pd/api/v1/flotilla/settings", h.listSettings)
	mux.HandleFunc("GET /pd/api/v1/flotilla/explain/region/{id}", h.explain((*explainer).region))
	mux.HandleFunc("GET /pd/api/v1/flotilla/explain/store/{id}", h.explain((*explainer).store))
	mux.HandleFunc("GET /pd/api/v1/flotilla/explain/scheduler/{name}", h.explain((*explainer).scheduler))
	h.pdRoutes(mux)
	mux.HandleFunc("GET /pd/api/v1/version", func(w http.ResponseWriter, _ *http.Request) {
		reply(w, http.StatusOK, map[string]string{"version": o.Version})
	})
	return mux
}

func formatCheck(c probe.Check) string {
	if c.OK {
		return " " + c.Name + " ok"
	}
	return " " + c.Name + ": " + c.What
}

// clusterInfo returns the cluster's health for /readyz?verbose. It is no check: the stores of an
// unhealthy cluster need this member.
func (h *handler) clusterInfo() string {
	if report := h.Health(); report != nil { // scans all regions
		return "[i] cluster " + report.Summary + "\n"
	}
	return ""
}
