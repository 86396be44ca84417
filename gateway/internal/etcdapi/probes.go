package etcdapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/grpc/status"
)

// probeChecks has the checks of /livez and /readyz under etcd's names. Unlike in etcd, nothing makes
// /livez fail, because a gateway has no data that a restart could repair.
var probeChecks = map[string]map[string]func(*endpoint, context.Context) error{
	"livez": {"serializable_read": passes},
	"readyz": {
		"data_corruption":   (*endpoint).checkIntact,
		"linearizable_read": (*endpoint).checkHealth,
		"non_learner":       passes,
		"serializable_read": (*endpoint).checkOpen,
	},
}

var errKeyspaceStopped = errors.New("the keyspace has lost writes or has damaged rows: see flotilla status")

func passes(*endpoint, context.Context) error { return nil }

func (e *endpoint) checkIntact(context.Context) error {
	if b := e.view.Load().binding; b != nil && b.store.Stopped() {
		return errKeyspaceStopped
	}
	return nil
}

// checkOpen returns nil if a read from the gateway's memory would be served.
func (e *endpoint) checkOpen(ctx context.Context) error {
	v := e.view.Load()
	switch {
	case v.err != nil:
		return v.err
	case v.binding.store.Head().Revision == 0: // the store has not loaded its state yet
		return e.checkHealth(ctx)
	}
	return e.checkIntact(ctx)
}

// serveChecks serves /livez, /readyz and their single checks, and reports whether the request was for one.
func (x *jsonExchange) serveChecks(ctx context.Context) bool {
	probe, only, _ := strings.Cut(strings.TrimPrefix(x.request.URL.Path, "/"), "/")
	checks := probeChecks[probe]
	if checks == nil {
		return false
	}

	query, names := x.request.URL.Query(), slices.Sorted(maps.Keys(checks))
	switch {
	case only == "":
		names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(query["exclude"], name) })
	case checks[only] != nil:
		names = []string{only}
	default:
		x.respondWithText(http.StatusNotFound, fmt.Sprintf("/%s has no check %.64q: use %s\n", probe, only, strings.Join(names, ", ")))
		return true
	}

	var lines strings.Builder
	failed := false
	for _, name := range names {
		if err := checks[name](x.call.endpoint, ctx); err != nil {
			failed = true
			fmt.Fprintf(&lines, "[-]%s failed: %s\n", name, status.Convert(err).Message())
		} else {
			fmt.Fprintf(&lines, "[+]%s ok\n", name)
		}
	}

	switch {
	case failed:
		x.respondWithText(http.StatusServiceUnavailable, lines.String())
	case query.Has("verbose"):
		x.respondWithText(http.StatusOK, lines.String()+"ok\n")
	default:
		x.respondWithText(http.StatusOK, "ok\n")
	}
	return true
}

func (x *jsonExchange) respondWithText(code int, text string) {
	x.Header().Set("Content-Type", "text/plain; charset=utf-8")
	x.WriteHeader(code)
	_, _ = io.WriteString(x, text) // or the client has gone
}
