package gateway

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/flotillakv/flotilla/internal/probe"
)

type metrics struct {
	registry  *prometheus.Registry
	requests  *prometheus.CounterVec
	durations *prometheus.HistogramVec
	refused   prometheus.Counter
	limited   *prometheus.CounterVec
}

func newMetrics(o Options) *metrics {
	m := &metrics{registry: o.Registry}
	if m.registry == nil {
		m.registry = prometheus.NewRegistry()
		m.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	}
	m.registry.MustRegister(o.TLS.Internal().Metrics())
	registered := promauto.With(m.registry)
	m.requests = registered.NewCounterVec(prometheus.CounterOpts{
		Name: "flotilla_gateway_requests_total", Help: "Requests that have ended. The protocol is http or grpc, and the code is ok or an error code.",
	}, []string{"protocol", "call", "code"})
	m.durations = registered.NewHistogramVec(prometheus.HistogramOpts{
		Name: "flotilla_gateway_request_duration_seconds", Help: "Time from the arrival of a request until its response is written, except for watches.",
		Buckets: prometheus.ExponentialBuckets(0.000125, 2, 19),
	}, []string{"protocol", "call"})
	m.refused = registered.NewCounter(prometheus.CounterOpts{
		Name: "flotilla_gateway_refused_connections_total", Help: "Connections that were closed because of gateway.max-connections.",
	})
	m.limited = registered.NewCounterVec(prometheus.CounterOpts{
		Name: "flotilla_gateway_limited_total", Help: "Calls and connections that were rejected or ended because their application had reached a limit. " +
			"The limit is connections, requests, streams, watches, memory or response-size.",
	}, []string{"application", "limit"})
	return m
}

func (m *metrics) addConnections(count func() int64) {
	promauto.With(m.registry).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "flotilla_gateway_connections", Help: "Open connections of clients.",
	}, func() float64 { return float64(count()) })
}

// addReadiness publishes the result of /readyz.
func (m *metrics) addReadiness(checks func() []probe.Check) {
	promauto.With(m.registry).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "flotilla_gateway_ready", Help: "1 if the gateway is ready, as /readyz reports it, and otherwise 0.",
	}, func() float64 {
		if firstFailure(checks()) != nil {
			return 0
		}
		return 1
	})
}

// observer returns the function that counts the requests of a protocol.
func (m *metrics) observer(protocol string) func(call, code string, took time.Duration) {
	return func(call, code string, took time.Duration) {
		m.requests.WithLabelValues(protocol, call, code).Inc()
		if call != "watch" {
			m.durations.WithLabelValues(protocol, call).Observe(took.Seconds())
		}
	}
}
