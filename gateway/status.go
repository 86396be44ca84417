package gateway

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/gateway/internal/httpapi"
	"github.com/flotillakv/flotilla/internal/rpc/peerlink"
	"github.com/flotillakv/flotilla/probe"
	"github.com/flotillakv/flotilla/security"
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
	status := security.GuardOrigin(probe.NewMux(probe.Options{
		Gatherer: metrics,
		Ready:    probe.Probe{Checks: s.readiness, Format: func(c probe.Check) string { return c.Name + ": " + c.What }},
	}))
	verdicts := security.GuardOrigin(probe.NewMux(probe.Options{Ready: probe.Probe{Checks: s.verdict, Format: func(c probe.Check) string { return c.Name }}}))

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if peerlink.Requested(r) {
			s.etcd.ServePeer(w, r)
			return
		}

		switch path := r.URL.Path; {
		case r.TLS != nil && strings.HasPrefix(path, "/debug/pprof/"):
			s.serveProfile(w, r, status)
		case path == "/livez", path == "/readyz", path == "/metrics":
			conn, deadline := http.NewResponseController(w), time.Now().Add(statusTimeout)
			_, _ = conn.SetReadDeadline(deadline), conn.SetWriteDeadline(deadline) // or the client has gone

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

// verdict is the readiness for a caller without a credential. The reasons name servers and keyspaces.
func (s *Server) verdict() []probe.Check {
	return []probe.Check{{Name: "ready", OK: firstFailure(s.readiness()) == nil}}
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
		select {
		case <-ctx.Done():
			return false
		case <-time.After(askInterval):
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
