package gateway

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/gateway/internal/httpapi"
	"github.com/flotillakv/flotilla/internal/probe"
	"github.com/flotillakv/flotilla/security/guard"
)

const (
	askTimeout    = 3 * time.Second        // of one question to the scheduler
	askInterval   = 100 * time.Millisecond // between two of them
	warnInterval  = time.Minute
	statusTimeout = 10 * time.Second // to read a request for a status route, and to write its response
)

// withStatus adds the probes, the metrics and the profiles to the API. A ServeMux would clean the keys
// in its paths.
func (s *Server) withStatus(api http.Handler, metrics prometheus.Gatherer) http.Handler {
	explained := func(checks func() []probe.Check) probe.Probe {
		return probe.Probe{Checks: checks, Format: func(c probe.Check) string { return c.Name + ": " + c.What }}
	}
	status := s.statusRoutes(metrics, explained(s.readiness), explained(s.serving))
	verdicts := s.statusRoutes(nil, verdict("ready", s.readiness), verdict("serving", s.serving))

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path := r.URL.Path; {
		case r.TLS != nil && strings.HasPrefix(path, "/debug/pprof/"):
			s.serveProfile(w, r, status)
		case path == "/livez", path == "/readyz", path == "/serving", path == "/metrics":
			conn, deadline := http.NewResponseController(w), time.Now().Add(statusTimeout)
			_, _ = conn.SetReadDeadline(deadline), conn.SetWriteDeadline(deadline) // or the client has gone
			httpapi.SetPromotion(w.Header(), s.service.Catalog().Promotion())

			switch who, err := httpapi.Identify(s.service, r); {
			case err == nil:
				s.service.NoteScrape(who)
				status.ServeHTTP(w, r)
			case errors.Is(err, core.ErrNoCredential) && r.URL.Path != "/metrics":
				verdicts.ServeHTTP(w, r)
			default:
				w.Header().Set("Connection", "close") // the next connection may have a new certificate
				httpapi.Refuse(w, r, err)
			}
		default:
			api.ServeHTTP(w, r)
		}
	})
}

// statusRoutes returns the routes that withStatus adds. metrics may be nil.
func (s *Server) statusRoutes(metrics prometheus.Gatherer, ready, serving probe.Probe) http.Handler {
	mux := probe.NewMux(probe.Options{Gatherer: metrics, Ready: ready})
	mux.HandleFunc("GET /serving", func(w http.ResponseWriter, r *http.Request) {
		checks := serving.Checks() // it may renew the catalog, and so precedes the header
		httpapi.SetPromotion(w.Header(), s.service.Catalog().Promotion())
		probe.Probe{Checks: func() []probe.Check { return checks }, Format: serving.Format}.ServeHTTP(w, r)
	})
	return guard.Origin(mux)
}

// serveProfile serves a route under /debug/pprof/ to an administrator. Every client reaches this port,
// so a gateway without TLS, which cannot tell its callers apart, has no profiles.
func (s *Server) serveProfile(w http.ResponseWriter, r *http.Request, routes http.Handler) {
	who, err := httpapi.Identify(s.service, r)
	if err == nil {
		err = s.service.Catalog().CheckAdministrator(r.Context(), who)
	}
	if err != nil {
		httpapi.Refuse(w, r, err)
		return
	}
	routes.ServeHTTP(w, r)
}

func (s *Server) readiness() []probe.Check { return *s.checks.Load() }

// serving returns the conditions under which a load balancer should use the gateway.
func (s *Server) serving() []probe.Check {
	site := probe.Check{Name: "site", OK: true, What: "applications should use this cluster"}
	if err := s.service.Catalog().CheckSite(); err != nil {
		site.OK, site.What = false, err.Error()
	}
	return append(slices.Clone(s.readiness()), site)
}

// verdict returns a probe for a caller without a credential. The reasons name servers and keyspaces.
func verdict(name string, checks func() []probe.Check) probe.Probe {
	return probe.Probe{
		Checks: func() []probe.Check { return []probe.Check{{Name: name, OK: firstFailure(checks()) == nil}} },
		Format: func(c probe.Check) string { return c.Name },
	}
}

// setReadiness publishes the conditions of readiness over both protocols, and logs a change.
func (s *Server) setReadiness(checks []probe.Check) {
	before, failure := firstFailure(s.readiness()), firstFailure(checks)
	s.rpc.SetReady(failure == nil)
	s.checks.Store(&checks)

	switch {
	case failure == nil && before != nil:
		s.log.Info("gateway is ready", "cluster", s.scheduler.ClusterID())
	case failure != nil && (before == nil || before.Name != failure.Name):
		s.log.Warn("gateway is not ready", "why", failure.What)
	}
}

// firstFailure returns nil if all checks pass.
func firstFailure(checks []probe.Check) *probe.Check {
	for _, c := range checks {
		if !c.OK {
			return &c
		}
	}
	return nil
}

// awaitCluster waits until a scheduler reports that the first region exists. It returns false if ctx
// ends first.
func (s *Server) awaitCluster(ctx context.Context) bool {
	for warnAt := time.Now().Add(askTimeout); ; {
		why := s.askScheduler(ctx)
		if why == "" {
			return true
		}
		s.setReadiness([]probe.Check{{Name: "cluster", What: why}})
		if env.Real().Sleep(ctx, askInterval) != nil {
			return false
		}
		if now := time.Now(); now.After(warnAt) {
			s.log.Warn("gateway is not ready", "why", why)
			warnAt = now.Add(warnInterval)
		}
	}
}

// askScheduler returns why the cluster cannot serve yet, or "" if it can.
func (s *Server) askScheduler(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	switch exists, err := s.scheduler.IsBootstrapped(ctx); {
	case err != nil:
		s.failIfRevoked(err)
		return err.Error()
	case !exists:
		return "the cluster waits for its first stores"
	}
	return ""
}
