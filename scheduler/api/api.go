package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/pprof"
	"strconv"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/security"
)

// Check is one condition of readiness.
type Check struct {
	Name string
	Err  error // nil if the condition holds
}

// Options connects the handler to a scheduler.
type Options struct {
	Gatherer    prometheus.Gatherer
	Members     func() (*pdpb.GetMembersResponse, error)
	Cluster     func() *cluster.Cluster         // nil when this member does not lead
	Coordinator func() *coordinator.Coordinator // nil when this member does not lead
	Health      func() *health.Report           // nil when this member does not lead
	Checks      func() []Check
	Config      func() any
	Change      func(settings map[string]json.RawMessage) error // applies all settings or none
	Version     string
	TLS         *security.TLS // identifies administrators
}

type handler struct{ Options }

// New returns the handler for all routes.
func New(o Options) http.Handler {
	h := &handler{o}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(o.Gatherer, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", h.readyz)
	mux.HandleFunc("GET /config", h.settings)
	mux.HandleFunc("POST /config", h.changing(h.changeSettings))
	mux.HandleFunc("GET /pd/api/v1/config", h.settings)
	mux.HandleFunc("POST /pd/api/v1/config", h.changing(h.changeSettings))
	mux.HandleFunc("POST /pd/api/v1/admin/log", h.changing(h.setLogLevel))
	mux.HandleFunc("GET /pd/api/v1/members", h.members)
	mux.HandleFunc("GET /pd/api/v1/health", h.health)
	mux.HandleFunc("GET /pd/api/v1/flotilla/health", h.clusterHealth)
	mux.HandleFunc("GET /pd/api/v1/stores", h.stores)
	mux.HandleFunc("GET /pd/api/v1/stores/check", h.storesByName)
	mux.HandleFunc("DELETE /pd/api/v1/stores/remove-tombstone", h.changing(h.forgetStores))
	mux.HandleFunc("GET /pd/api/v1/store/{id}", h.store)
	mux.HandleFunc("DELETE /pd/api/v1/store/{id}", h.changing(h.removeStore))
	mux.HandleFunc("POST /pd/api/v1/store/{id}/state", h.changing(h.keepStore))
	mux.HandleFunc("GET /pd/api/v1/regions", h.regions)
	mux.HandleFunc("GET /pd/api/v1/region/id/{id}", h.regionByID)
	mux.HandleFunc("GET /pd/api/v1/region/key/{key}", h.regionByKey)
	mux.HandleFunc("GET /pd/api/v1/operators", h.operators)
	mux.HandleFunc("GET /pd/api/v1/operators/records", h.operatorRecords)
	mux.HandleFunc("GET /pd/api/v1/operators/{id}", h.operatorOf)
	mux.HandleFunc("POST /pd/api/v1/operators", h.changing(h.addOperator))
	mux.HandleFunc("DELETE /pd/api/v1/operators/{id}", h.changing(h.cancelOperator))
	mux.HandleFunc("POST /pd/api/v1/admin/unsafe/remove-failed-stores", h.changing(h.removeFailedStores))
	mux.HandleFunc("GET /pd/api/v1/admin/unsafe/remove-failed-stores/show", h.recovery)
	mux.HandleFunc("GET /pd/api/v1/version", func(w http.ResponseWriter, _ *http.Request) {
		reply(w, http.StatusOK, map[string]string{"version": o.Version})
	})
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	return mux
}

// changing restricts a route to administrators.
func (h *handler) changing(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if h.TLS != nil && !h.TLS.HTTPAllowed(r, security.Admin) {
			reply(w, http.StatusForbidden, admin.Error{Message: "only for administrators"})
			return
		}
		next(w, r)
	}
}

// pathID returns the id in a request's path.
func pathID(r *http.Request) (uint64, error) {
	id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
	if err != nil || id == 0 {
		return 0, badRequest("%q is not an id", r.PathValue("id"))
	}
	return id, nil
}

// readyz lists the failed checks. An unhealthy cluster does not make this member unready, because
// the stores and the other members need it to recover.
func (h *handler) readyz(w http.ResponseWriter, r *http.Request) {
	checks, code, verbose := h.Checks(), http.StatusOK, r.URL.Query().Has("verbose")
	for _, c := range checks {
		if c.Err != nil {
			code = http.StatusServiceUnavailable
		}
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(code)
	for _, c := range checks {
		switch {
		case c.Err != nil:
			fmt.Fprintf(w, "[-] %s: %v\n", c.Name, c.Err)
		case verbose:
			fmt.Fprintf(w, "[+] %s ok\n", c.Name)
		}
	}
	if verbose {
		if report := h.Health(); report != nil { // scans all regions
			fmt.Fprintf(w, "[i] cluster %s\n", report.Summary)
		}
	}
	if code == http.StatusOK {
		fmt.Fprintln(w, "ok")
	}
}

func reply(w http.ResponseWriter, code int, v any) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.WriteHeader(code)
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	_ = enc.Encode(v) // fails only if the client has disconnected
}

func refuse(w http.ResponseWriter, err error) {
	reply(w, http.StatusServiceUnavailable, admin.Error{Message: err.Error()})
}
