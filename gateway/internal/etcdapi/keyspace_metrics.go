package etcdapi

import (
	"context"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
	"go.etcd.io/etcd/api/v3/version"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// serveMetrics serves /metrics on a keyspace's port. Every application can connect to this port, so
// the caller must be allowed to read the keyspace. No limit of admission applies, because metrics are
// needed most when those are reached.
func (x *jsonExchange) serveMetrics(ctx context.Context) error {
	e := x.call.endpoint
	own := prometheus.Gatherers{prometheus.GathererFunc(e.gatherOwn), e.metricsOfEtcd(e.view.Load())}
	if e.server.o.TLS.Enabled() {
		switch err := x.call.authorize(ctx, keyspace.Read); {
		case err != nil && e.isClosed():
			// The permissions are not known now. Alerts need the verdict, which the probes show to anybody.
			own = prometheus.Gatherers{e.metricsOfEtcd(&view{err: err})}
		case err != nil:
			return err
		}
	}

	e.server.o.Service.NoteScrape(x.call.who)
	promhttp.HandlerFor(own, promhttp.HandlerOpts{DisableCompression: true}).ServeHTTP(x, x.request)
	return nil
}

// gatherOwn returns the series of this keyspace. Even those of the whole process are left out, since
// they show how busy the other applications are.
func (e *endpoint) gatherOwn() (own []*dto.MetricFamily, _ error) {
	// The series of all keyspaces take much memory, so only one request has them at a time.
	e.server.gathering.Lock()
	defer e.server.gathering.Unlock()

	all, err := e.server.o.Registry.Gather()
	if err != nil { // its text may name another keyspace
		e.log.Warn("some metrics cannot be collected", "err", err)
	}

	isOwn := func(l *dto.LabelPair) bool { return l.GetName() == "keyspace" && l.GetValue() == e.Keyspace }
	for _, family := range all {
		family.Metric = slices.DeleteFunc(family.Metric, func(m *dto.Metric) bool { return !slices.ContainsFunc(m.Label, isOwn) })
		if len(family.Metric) > 0 && strings.HasPrefix(family.GetName(), metricPrefix) {
			own = append(own, family)
		}
	}
	return own, nil
}

// metricsOfEtcd returns those of etcd's own series that have a meaning here, for existing alerts.
func (e *endpoint) metricsOfEtcd(v *view) prometheus.Gatherer {
	r := prometheus.NewRegistry()
	set := func(name, help string, labels prometheus.Labels, value float64) {
		promauto.With(r).NewGauge(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: labels}).Set(value)
	}

	var serving bool
	if v.err == nil {
		head := v.binding.store.Head()
		serving = head.Err == nil && head.Revision > 0

		used, quota := e.size()
		set("etcd_debugging_mvcc_current_revision", "The newest revision that the gateway knows.", nil, float64(head.Revision))
		set("etcd_mvcc_db_total_size_in_bytes", "The size of the keyspace, including old versions.", nil, float64(used))
		if quota > 0 {
			set("etcd_server_quota_backend_bytes", "The keyspace's quota of bytes.", nil, float64(quota))
		}
	}

	set("etcd_server_has_leader", "1 if the gateway can serve the keyspace, and otherwise 0.", nil, float64(oneIf(serving)))
	set("etcd_server_version", "Always 1. The label has the release of etcd whose API is served.",
		prometheus.Labels{"server_version": version.Version}, 1)
	return r
}
