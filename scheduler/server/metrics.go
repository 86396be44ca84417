package server

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/scheduler/api"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/operator"
)

type metrics struct {
	leader      prometheus.Gauge
	calls       *prometheus.CounterVec
	callSeconds *prometheus.HistogramVec
	timestamps  prometheus.Counter
	heartbeats  *prometheus.CounterVec
	operators   *prometheus.CounterVec
	gcRounds    *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer, judged func() *health.Report, collector func() *gc.Collector) *metrics {
	m := &metrics{
		leader: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "flotilla_scheduler_leader", Help: "1 while this member is the leader, otherwise 0."}),
		calls: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "flotilla_scheduler_calls_total", Help: "RPCs that have ended, by method and gRPC status code."}, []string{"method", "code"}),
		callSeconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "flotilla_scheduler_call_seconds", Help: "Time to serve a unary RPC, by method.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 4, 9)}, []string{"method"}),
		timestamps: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "flotilla_scheduler_timestamps_total", Help: "Timestamps allocated."}),
		heartbeats: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "flotilla_scheduler_heartbeats_total", Help: "Heartbeats received, by sender (store or region) and result (ok or refused)."}, []string{"of", "result"}),
	}
	m.operators = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "flotilla_scheduler_operators_total", Help: "Operators that have ended, by name and status: SUCCESS, TIMEOUT, FAILED, CANCEL or REPLACE."}, []string{"operator", "status"})
	m.gcRounds = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "flotilla_scheduler_gc_rounds_total", Help: "Rounds of garbage collection that have ended, by result: ok or failed."}, []string{"result"})
	reg.MustRegister(m.gcRounds, api.GCMetrics(collector))
	reg.MustRegister(m.leader, m.calls, m.callSeconds, m.timestamps, m.heartbeats, m.operators, api.HealthMetrics(judged))
	return m
}

func (m *metrics) operatorEnded(r operator.Record) {
	m.operators.WithLabelValues(r.Name, r.Status.String()).Inc()
}

func (m *metrics) gcRoundEnded(err error) {
	result := "ok"
	if err != nil {
		result = "failed"
	}
	m.gcRounds.WithLabelValues(result).Inc()
}

func (m *metrics) heartbeat(of string, err error) {
	result := "ok"
	if err != nil {
		result = "refused"
	}
	m.heartbeats.WithLabelValues(of, result).Inc()
}
