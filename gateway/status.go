package gateway

import (
	"context"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/probe"
	"github.com/flotillakv/flotilla/security"
)

const (
	askTimeout    = 3 * time.Second        // of one question to the scheduler
	askInterval   = 100 * time.Millisecond // between two of them
	warnInterval  = time.Minute
	statusTimeout = 10 * time.Second // to read a request for a status route, and to write its response
)

// withStatus adds the probes and the metrics to the API. A ServeMux would clean the keys in its paths.
// There are no profiles, because every client reaches this port.
func (s *Server) withStatus(api http.Handler, metrics prometheus.Gatherer) http.Handler {
	status := security.GuardOrigin(probe.NewMux(probe.Options{
		Gatherer: metrics,
		Ready:    probe.Probe{Checks: s.readiness, Format: func(c probe.Check) string { return c.Name + ": " + c.What }},
	}))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/livez", "/readyz", "/metrics":
			conn, deadline := http.NewResponseController(w), time.Now().Add(statusTimeout)
			_, _ = conn.SetReadDeadline(deadline), conn.SetWriteDeadline(deadline) // or the client has gone
			if err := s.service.CheckCertificate(caller.Identify(security.HTTPCertificate(r))); err != nil {
				w.Header().Set("Connection", "close") // the next connection may have a new certificate
				caller.Refuse(w, err)
				return
			}
			status.ServeHTTP(w, r)
		default:
			api.ServeHTTP(w, r)
		}
	})
}

func (s *Server) readiness() []probe.Check {
	if why := s.lacking.Load(); why != nil {
		return []probe.Check{{Name: "cluster", What: *why}}
	}
	return []probe.Check{{Name: "cluster", OK: true, What: "found"}}
}

// awaitCluster makes the gateway ready when a scheduler reports that the first region exists.
func (s *Server) awaitCluster(ctx context.Context) {
	for warnAt := time.Now().Add(askTimeout); ; {
		why := s.askScheduler(ctx)
		if why == "" {
			break
		}
		s.lacking.Store(&why)
		select {
		case <-ctx.Done():
			return
		case <-time.After(askInterval):
		}
		if now := time.Now(); now.After(warnAt) {
			s.log.Warn("gateway is not ready", "why", why)
			warnAt = now.Add(warnInterval)
		}
	}
	s.rpc.SetReady()
	s.lacking.Store(nil)
	s.log.Info("gateway is ready", "cluster", s.scheduler.ClusterID())
}

// askScheduler returns why the cluster cannot serve yet, or "" if it can.
func (s *Server) askScheduler(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	switch exists, err := s.scheduler.IsBootstrapped(ctx); {
	case err != nil:
		return err.Error()
	case !exists:
		return "the cluster waits for its first stores"
	}
	return ""
}
