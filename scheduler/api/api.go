package api

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/probe"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/internal/access"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog"
	"github.com/flotillakv/flotilla/scheduler/internal/figures"
	"github.com/flotillakv/flotilla/scheduler/internal/keybrowser"
	"github.com/flotillakv/flotilla/scheduler/internal/storecall"
	"github.com/flotillakv/flotilla/scheduler/internal/storequery"
	"github.com/flotillakv/flotilla/scheduler/internal/topology"
	"github.com/flotillakv/flotilla/scheduler/locks"
)

// Options connects the handler to a scheduler.
type Options struct {
	Gatherer    prometheus.Gatherer
	Members     func() (*pdpb.GetMembersResponse, error)
	Roster      Roster
	Cluster     func() *cluster.Cluster         // nil when this member does not lead
	Coordinator func() *coordinator.Coordinator // nil when this member does not lead
	GC          func() *gc.Collector            // nil when this member does not lead
	Locks       func() *locks.Ender             // nil when this member does not lead; may be nil
	Health      func() *health.Report           // nil when this member does not lead
	SplitAt     func(ctx context.Context, keys [][]byte) (percent uint64, regions []uint64, err error)
	Checks      func() []probe.Check
	Config      func() map[string]any
	Change      func(context.Context, map[string]json.RawMessage) error        // applies all settings or none
	Confirm     func(context.Context) error                                    // accepts the settings of a recovered scheduler
	Events      func(context.Context, admin.EventQuery) (*admin.Events, error) // reads the audit log; may be nil
	Version     string

	// Findings returns nil when this member does not lead, and may be nil.
	Findings func(context.Context) *admin.Findings

	// Backups and Gateways return nil when this member does not lead, and may be nil.
	Backups  func(context.Context) (*admin.Backups, error)
	Gateways func() *admin.Gateways

	// FeedsSince returns the time from which range deletions are recorded, or 0. It may be nil.
	FeedsSince func(context.Context) (uint64, error)

	// Usage describes the users for whom visible is true. It returns nil when this member does not
	// lead, and may be nil.
	Usage func(visible func(user string) bool) *admin.Usage

	// ForgetGateway drops the last report of a gateway. It may be nil.
	ForgetGateway func(address string)

	// Topology returns nil when this member does not lead, and may be nil. After the call, Health
	// shows no state from before the revision atLeast.
	Topology func(atLeast uint64) *topology.Feed

	// StoreCalls and Figures return nil when this member does not lead, and may be nil.
	StoreCalls func() *storecall.Pool
	Figures    func() *figures.Collector

	// Catalog returns nil when this member does not lead. CatalogIndex works on any member. Both may be nil.
	Catalog      func() *catalog.Keeper
	CatalogIndex func() (*keyspace.Index, error)

	// Role describes the role of the cluster. ChangeRole serves a request of flotilla standby, whose body
	// it reads with decode. Both may be nil.
	Role       func() (*admin.Standby, error)
	ChangeRole func(ctx context.Context, decode func(request any) error) (any, error)

	// Keys is nil if the key browser is turned off.
	Keys *keybrowser.Browser

	// Access may be nil.
	Access *access.Service

	// Slow returns nil when this member does not lead, and may be nil.
	Slow func() *storequery.Slow

	// OtherSettings lists the keys that can be stored and are not the coordinator's. A Source is
	// empty unless the value comes from another server. MetricsAddrs returns the servers' addresses
	// by role. Both return nil when this member does not lead, and may be nil.
	OtherSettings func() []admin.Setting
	MetricsAddrs  func() map[string][]string

	// Places says where keys of the member's configuration were set, as in server.Options.
	Places map[string]string
}

type handler struct {
	Options
	resolved   storequery.Resolved
	stopChecks storequery.StopChecks
}

// New returns the handler for all routes. A route that changes something must not be GET: the port
// admits only administrators to the other methods (guard.HTTP).
func New(o Options) http.Handler {
	h := &handler{Options: o}
	mux := probe.NewMux(probe.Options{
		Gatherer: o.Gatherer,
		Ready:    probe.Probe{Checks: o.Checks, Format: formatCheck, Info: h.clusterInfo},
	})
	h.addRoutes(mux)
	routes := h.withRevisions(mux)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff") // responses contain users' labels and names
		routes.ServeHTTP(w, r)
	})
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
