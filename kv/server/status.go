package server

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/internal/probe"
)

// StatusOptions configure the status port. A nil function omits its page; a nil probe passes.
type StatusOptions struct {
	Gatherer prometheus.Gatherer
	Live     func() []probe.Check // of /livez
	Ready    func() []probe.Check // of /readyz
	Status   func() any           // regions and counters, shown as JSON
	Config   func() any           // effective settings, shown as JSON; secrets left out

	// Configure changes settings, all of them or none. They are named as in the
	// configuration file, with a dot between section and key.
	Configure func(map[string]json.RawMessage) error

	// Discard gives up a region's replica that waits for an operator.
	Discard func(ctx context.Context, region uint64) error

	// Compact gives back the disk space of deleted rows, if this is the named store.
	Compact func(ctx context.Context, store uint64) (Compacted, error)

	Logger *slog.Logger
}

// NewStatus returns the handler of the status port: /metrics, /livez, /readyz, /status, /config
// and /debug/pprof. It shows no user keys or values. Every client that connects may read it, so
// bind it to an address that only operators reach.
func NewStatus(o StatusOptions) http.Handler {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	mux := probe.NewMux(probe.Options{
		Gatherer: o.Gatherer,
		Live:     probe.Probe{Checks: o.Live, Format: formatCheck},
		Ready:    probe.Probe{Checks: o.Ready, Format: formatCheck},
	})
	// Returns the state of the store and of each of its replicas.
	page(mux, "GET /status", o.Status, o.Logger)
	// Returns the effective configuration of the store.
	page(mux, "GET /config", o.Config, o.Logger)
	if o.Configure != nil {
		// Changes configuration keys until the store restarts. The body is
		// `{"section.key": value}`. If one key is rejected, none is changed.
		mux.HandleFunc("POST /config", configure(o))
	}
	if o.Discard != nil {
		// Discards a quarantined replica that the store keeps because it may hold the only copy of
		// writes. `flotilla recover discard` sends this request.
		mux.HandleFunc("POST /regions/{id}/discard", discard(o))
	}
	if o.Compact != nil {
		// Compacts the engine to free the disk space of deleted data, and then returns the size
		// before and after. The id must be that of this store.
		mux.HandleFunc("POST /stores/{id}/compact", compact(o))
	}
	return mux
}

func formatCheck(c probe.Check) string {
	if c.What == "" {
		return c.Name
	}
	return c.Name + ": " + c.What
}

func page(mux *http.ServeMux, pattern string, of func() any, log *slog.Logger) {
	if of == nil {
		return
	}
	mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) {
		data, err := json.MarshalIndent(of(), "", "  ")
		if err != nil {
			log.Error("status page cannot be shown", "page", pattern, "err", err)
			http.Error(w, "internal error", http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "no-store")
		_, _ = w.Write(append(data, '\n')) // the reader has gone
	})
}
