package etcdapi

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const metricPrefix = "flotilla_gateway_etcd_"

type metrics struct {
	requests  *prometheus.CounterVec
	durations *prometheus.HistogramVec

	rounds, reloads, panics, forwarded                            *prometheus.CounterVec
	serving, noSpace, revision, compacted, tail, streams, watches *prometheus.GaugeVec
}

func newMetrics(r *prometheus.Registry) *metrics {
	registered := promauto.With(r)
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		opts := prometheus.CounterOpts{Name: metricPrefix + name, Help: help}
		return registered.NewCounterVec(opts, append([]string{"keyspace"}, labels...))
	}
	gauge := func(name, help string) *prometheus.GaugeVec {
		return registered.NewGaugeVec(prometheus.GaugeOpts{Name: metricPrefix + name, Help: help}, []string{"keyspace"})
	}

	return &metrics{
		requests: counter("requests_total", "Requests and streams of the etcd API that have ended. "+
			"The code is gRPC's, such as OK or Unavailable.", "call", "code"),
		durations: registered.NewHistogramVec(prometheus.HistogramOpts{
			Name:    metricPrefix + "request_duration_seconds",
			Help:    "Time from the arrival of an etcd request until its response, except for streams, locks and campaigns.",
			Buckets: prometheus.ExponentialBuckets(0.000125, 2, 19),
		}, []string{"keyspace", "call"}),

		rounds:    counter("rounds_total", "Reads of the keyspace's journal. Reads need one only if the sequencer cannot confirm the gateway's state."),
		reloads:   counter("reloads_total", "Times that the gateway has loaded the keyspace's state anew."),
		forwarded: counter("forwarded_total", "Calls that the gateway has sent to the keyspace's sequencer."),
		panics: counter("panics_total", "Panics during the evaluation of reads. The cause is a bug. "+
			"The gateway logs at most one a minute for each keyspace."),

		serving:   gauge("serving", "1 if the gateway can serve the keyspace, and otherwise 0. A dropped keyspace has no series."),
		noSpace:   gauge("no_space", "1 if puts are rejected because the keyspace is near its quota, and otherwise 0."),
		revision:  gauge("revision", "The newest revision that the gateway knows."),
		compacted: gauge("compacted_revision", "The revision of the last compaction."),
		tail:      gauge("tail_bytes", "Recent changes that the gateway keeps in memory."),
		streams:   gauge("streams", "Open streams, and locks and campaigns that wait."),
		watches:   gauge("watches", "Open watches. One stream may carry many."),
	}
}

// addMetrics lets a method look up its usual series only once, at its first call.
func (e *endpoint) addMetrics(m *method) {
	all := e.server.metrics
	m.succeeded = sync.OnceValue(func() prometheus.Counter {
		return all.requests.WithLabelValues(e.Keyspace, m.name, codes.OK.String())
	})
	m.durations = sync.OnceValue(func() prometheus.Observer { return all.durations.WithLabelValues(e.Keyspace, m.name) })
}

func (c *call) count(err error) {
	e, name := c.endpoint, "other"
	if m := c.method; m != nil {
		if !m.waits {
			m.durations().Observe(time.Since(c.began).Seconds())
		}
		if err == nil {
			m.succeeded().Inc()
			return
		}
		name = m.name
	}
	e.server.metrics.requests.WithLabelValues(e.Keyspace, name, status.Code(err).String()).Inc()
}

// sampleMetrics updates the series that describe the endpoints' state. Only the schedulerPoller
// calls it.
func (s *Server) sampleMetrics() {
	c := s.published.Load()
	for _, e := range s.endpoints() {
		// A port in the gateway's configuration outlasts its keyspace, which is no reason for an alert.
		if c != nil && c.HasDroppedEtcd(e.Keyspace) {
			s.metrics.forget(e.Keyspace)
		} else {
			s.metrics.sample(e)
		}
	}
}

// forget removes the series that describe the state of a keyspace.
func (m *metrics) forget(name string) {
	for _, g := range []*prometheus.GaugeVec{
		m.serving, m.noSpace, m.revision, m.compacted, m.tail, m.streams, m.watches,
	} {
		g.DeleteLabelValues(name)
	}
}

func (m *metrics) sample(e *endpoint) {
	set := func(g *prometheus.GaugeVec, value int64) { g.WithLabelValues(e.Keyspace).Set(float64(value)) }
	add := func(c *prometheus.CounterVec, more uint64) { c.WithLabelValues(e.Keyspace).Add(float64(more)) }

	e.mu.Lock()
	set(m.streams, int64(len(e.parked)))
	e.mu.Unlock()
	set(m.watches, int64(e.data.watches()))
	set(m.noSpace, oneIf(e.checkSpace() != nil))

	v := e.view.Load()
	b := v.binding
	if b == nil {
		set(m.serving, 0)
		set(m.tail, 0)
		return
	}

	head, stats := b.store.Head(), b.store.Stats()
	set(m.serving, oneIf(v.err == nil && head.Err == nil && head.Revision > 0))
	set(m.revision, head.Revision)
	set(m.compacted, max(head.Compacted, 0))
	set(m.tail, int64(stats.TailBytes))

	add(m.rounds, stats.Rounds-b.counted.Rounds)
	add(m.reloads, stats.Reloads-b.counted.Reloads)
	add(m.panics, stats.Panics-b.counted.Panics)
	add(m.forwarded, stats.Forwarded-b.counted.Forwarded)
	b.counted = stats
}

func oneIf(condition bool) int64 {
	if condition {
		return 1
	}
	return 0
}
