package server

import (
	"context"
	"net"
	"net/http"
	"strings"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/flotillakv/flotilla/internal/probe"
	"github.com/flotillakv/flotilla/internal/rpc/browser"
	"github.com/flotillakv/flotilla/internal/rpc/eventsource"
	"github.com/flotillakv/flotilla/internal/rpc/portmux"
	"github.com/flotillakv/flotilla/scheduler/api"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/internal/console"
	"github.com/flotillakv/flotilla/scheduler/internal/figures"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
	"github.com/flotillakv/flotilla/scheduler/internal/storecall"
	"github.com/flotillakv/flotilla/scheduler/internal/storequery"
	"github.com/flotillakv/flotilla/security/guard"
)

// serveStatus opens the HTTP port.
func (s *Server) serveStatus() (err error) {
	if s.config.StatusAddr == "" {
		return nil
	}
	if s.status, err = probe.Listen(s.config.StatusAddr, &s.config.Security, s.guard(s.statusHandler()), s.log); err != nil {
		return errors.Wrap(err, "status-addr")
	}
	s.task(func() {
		if err := s.status.Serve(); err != nil {
			s.fail(errors.Wrap(err, "serve status"))
		}
	})
	return nil
}

// newWeb answers HTTP on the clients' port, with PD's API and the console.
func (s *Server) newWeb() *http.Server {
	api, page := s.statusHandler(), console.New(console.Options{
		Member: s.config.Name, Release: s.release, Addr: member.Authority(s.clientURL), Security: &s.config.Security,
		Browse: s.browsing.Load, Demo: s.demo,
	})
	return &http.Server{
		ReadHeaderTimeout: portmux.SniffTimeout, ConnContext: guard.ConnContext,
		BaseContext: func(net.Listener) context.Context { return s.ctx },
		Handler: guard.HTTP(&s.config.Security, s.guard(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !strings.HasPrefix(r.URL.Path, "/pd/api/") {
				page.ServeHTTP(w, r)
				return
			}
			api.ServeHTTP(w, r)
		}))),
	}
}

// guard checks the host and the user of each request to a port.
func (s *Server) guard(next http.Handler) http.Handler {
	c := &s.config
	// The check of the user can fail temporarily too, so it runs within the handler for events.
	next = eventsource.Handler("/pd/api/v1/flotilla/topology/stream", s.access.Handler(next))
	return browser.GuardHost(next, c.Security.Enabled(), c.ClientURLs, c.AdvertiseClientURLs, c.PeerURLs, c.AdvertisePeerURLs, c.StatusAddr)
}

func (s *Server) statusHandler() http.Handler {
	return s.auditor.Handler(s.forwarding(s.access.GuardChanges(api.New(api.Options{
		Gatherer: prometheus.Gatherers{s.reg, prometheus.GathererFunc(s.gatherProcess)},
		Members:  s.membersForHTTP,
		Roster:   s.roster,

		Cluster:     ofTerm(s, func(t *term) *cluster.Cluster { return t.cluster }),
		Coordinator: ofTerm(s, func(t *term) *coordinator.Coordinator { return t.coordinator }),
		StoreCalls:  ofTerm(s, func(t *term) *storecall.Pool { return t.stores }),
		Slow:        ofTerm(s, func(t *term) *storequery.Slow { return t.slow }),
		Figures:     ofTerm(s, func(t *term) *figures.Collector { return t.figures }),

		SplitAt: func(ctx context.Context, keys [][]byte) (uint64, []uint64, error) {
			return s.splitAt(ctx, &pdpb.RequestHeader{ClusterId: s.ClusterID()}, keys)
		},
		GC:       s.collector,
		Locks:    s.ender,
		Health:   s.Health,
		Findings: s.findings,
		Backups:  s.listBackups,
		Role:     s.showRole, ChangeRole: s.changeRole,
		Gateways: s.gateways, ForgetGateway: s.forgetGateway, Usage: s.usage,
		Checks:  s.checks,
		Config:  s.configPage,
		Change:  s.changeSettings,
		Confirm: s.confirmSettings,
		Events:  s.readEvents,
		Version: Version,
		Places:  s.places,

		OtherSettings: s.listStoredKeys, MetricsAddrs: s.metricsAddrs,

		Catalog: s.keeper, CatalogIndex: s.catalogIndex,

		FeedsSince: s.storedFeedsSince,

		Topology: s.topology,
		Keys:     s.keys,
		Access:   s.newAccessService(),
	}))))
}

// checks returns the conditions of readiness: the member has joined, a leader is known, and the
// database accepts writes.
func (s *Server) checks() []probe.Check {
	_, err := s.members()
	database := probe.Check{Name: "database", OK: true}
	if full := s.member.DatabaseFull(); full != nil {
		database.OK, database.What = false, full.Error()
	}
	return []probe.Check{
		{Name: "etcd", OK: s.ClusterID() != 0, What: "member has not joined its cluster"},
		{Name: "leader", OK: err == nil, What: "no leader is known"},
		database,
	}
}

// gatherProcess takes the families of etcd and of the process out of the default
// registry, which is where they are.
func (s *Server) gatherProcess() ([]*dto.MetricFamily, error) {
	prefixes := []string{"etcd_", "go_", "process_"}
	if s.noProcessMetrics {
		prefixes = prefixes[:1]
	}

	all, err := prometheus.DefaultGatherer.Gather()
	var own []*dto.MetricFamily
	for _, f := range all {
		for _, prefix := range prefixes {
			if strings.HasPrefix(f.GetName(), prefix) {
				own = append(own, f)
			}
		}
	}
	return own, err
}
