package probe

import (
	"io"
	"net/http"
	"net/http/pprof"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Check is one condition of a probe.
type Check struct {
	Name string
	OK   bool
	What string // an explanation for operators, without user data
}

// Options configure the shared routes.
type Options struct {
	Gatherer prometheus.Gatherer // nil: no /metrics
	Live     Probe               // whether the process works at all
	Ready    Probe               // whether it can serve requests
}

// NewMux returns a mux with the shared routes. None of them changes anything.
func NewMux(o Options) *http.ServeMux {
	mux := http.NewServeMux()
	if o.Gatherer != nil {
		// Returns the metrics in Prometheus's format.
		mux.Handle("GET /metrics", promhttp.HandlerFor(o.Gatherer, promhttp.HandlerOpts{}))
	}
	// Reports whether the process works at all, with status 200 or 503. It lists the failed checks,
	// and with `?verbose` all checks.
	mux.Handle("GET /livez", o.Live)
	// Reports whether the process is ready for requests, with status 200 or 503. It lists the
	// failed checks, and with `?verbose` all checks.
	mux.Handle("GET /readyz", o.Ready)
	// Lists Go's profiles. Append a name, such as `heap` or `goroutine`, to get one.
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	// Returns the command line of the process.
	mux.HandleFunc("GET /debug/pprof/cmdline", pprof.Cmdline)
	// Records a CPU profile for `?seconds=`.
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	// Looks up function names for `go tool pprof`.
	mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	// Records an execution trace for `?seconds=`.
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	return mux
}

// Probe serves a list of checks. The zero value always passes.
type Probe struct {
	Checks func() []Check
	// Format returns the line of a check after its mark, [+] or [-]. The roles differ here, and
	// scripts read the lines.
	Format func(Check) string
	// Info, if not nil, returns whole lines to follow the checks. Only ?verbose calls it.
	Info func() string
}

// ServeHTTP implements http.Handler.
func (p Probe) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var checks []Check
	if p.Checks != nil {
		checks = p.Checks()
	}
	text, code, verbose := "", http.StatusOK, r.URL.Query().Has("verbose")
	for _, c := range checks {
		if !c.OK {
			text += "[-]" + p.Format(c) + "\n"
			code = http.StatusServiceUnavailable
		} else if verbose {
			text += "[+]" + p.Format(c) + "\n"
		}
	}
	if verbose && p.Info != nil {
		text += p.Info()
	}
	if code == http.StatusOK {
		text += "ok\n"
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(code)
	_, _ = io.WriteString(w, text) // the client has gone
}
