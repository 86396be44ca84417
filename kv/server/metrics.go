package server

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// Metrics holds the metrics of a server. A family has TiKV's name if it has the same meaning.
type Metrics struct {
	requests  requestCounter
	durations *prometheus.HistogramVec
	refusals  *prometheus.CounterVec
	streams   prometheus.Gauge
	frames    prometheus.Counter
	rawGet    groupMetric
	txnGet    groupMetric
	rawWrite  groupMetric
	prewrite  groupMetric
	commit    groupMetric

	prewrites [percolator.OnePhase + 1]prometheus.Counter // by protocol
	fallbacks prometheus.Counter
}

// NewMetrics makes and registers the metrics; r may be nil.
func NewMetrics(r prometheus.Registerer) *Metrics {
	m := &Metrics{
		durations: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "tikv_grpc_msg_duration_seconds",
			Help:    "Time to serve a request, by type. Small commands of one batch that are served as a group count once.",
			Buckets: prometheus.ExponentialBuckets(0.00005, 2, 20),
		}, []string{"type"}),
		refusals: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "flotilla_server_refusals_total",
			Help: "Requests that were rejected or failed, by reason, such as not_leader, server_is_busy or key_error.",
		}, []string{"reason"}),
		streams: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "flotilla_server_batch_streams", Help: "Open BatchCommands streams.",
		}),
		frames: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "flotilla_server_batch_frames_total", Help: "Messages sent on BatchCommands streams. Each holds one or more responses.",
		}),
	}
	grouped := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "flotilla_server_grouped_commands_total",
		Help: "Commands of BatchCommands streams that were served in groups, by type.",
	}, []string{"type"})
	m.rawGet = groupMetric{commands: grouped.WithLabelValues("raw_get"), duration: m.duration("raw_get_group")}
	m.txnGet = groupMetric{commands: grouped.WithLabelValues("kv_get"), duration: m.duration("kv_get_group")}
	m.rawWrite = groupMetric{commands: grouped.WithLabelValues("raw_write"), duration: m.duration("raw_write_group")}
	m.prewrite = groupMetric{commands: grouped.WithLabelValues("kv_prewrite"), duration: m.duration("kv_prewrite_group")}
	m.commit = groupMetric{commands: grouped.WithLabelValues("kv_commit"), duration: m.duration("kv_commit_group")}
	prewrites := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "flotilla_txn_prewrites_total",
		Help: "Successful prewrites, by protocol: two_phase, async, one_phase, or fallback (to two phases from one of the others).",
	}, []string{"protocol"})
	for protocol, name := range [...]string{percolator.TwoPhase: "two_phase", percolator.Async: "async", percolator.OnePhase: "one_phase"} {
		m.prewrites[protocol] = prewrites.WithLabelValues(name)
	}
	m.fallbacks = prewrites.WithLabelValues("fallback")
	if r != nil {
		r.MustRegister(&m.requests, m.durations, m.refusals, m.streams, m.frames, grouped, prewrites)
	}
	return m
}

func (m *Metrics) duration(kind string) prometheus.Observer { return m.durations.WithLabelValues(kind) }

// groupMetric counts commands that are served together.
type groupMetric struct {
	commands prometheus.Counter
	duration prometheus.Observer
}

func (g *groupMetric) add(n int, took time.Duration) {
	g.commands.Add(float64(n))
	g.duration.Observe(took.Seconds())
}
