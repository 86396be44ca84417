package api

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

// GCMetrics returns a collector that exports the state of garbage collection as gauges. It exports
// nothing while of returns nil, as on a member that does not lead.
func GCMetrics(of func() *gc.Collector) prometheus.Collector { return gcMetrics{of} }

type gcMetrics struct{ of func() *gc.Collector }

var (
	txnSafePointGauge = gauge("gc_txn_safe_point_seconds", "Unix time of the transaction safe point; 0 before the first round.")
	collectPointGauge = gauge("gc_collect_point_seconds", "Unix time up to which stores may delete old versions; 0 before the first round.")
	failuresGauge     = gauge("gc_failures", "Rounds of garbage collection that have failed since the last success.")
)

// Describe implements prometheus.Collector.
func (m gcMetrics) Describe(to chan<- *prometheus.Desc) {
	to <- txnSafePointGauge
	to <- collectPointGauge
	to <- failuresGauge
}

// Collect implements prometheus.Collector.
func (m gcMetrics) Collect(to chan<- prometheus.Metric) {
	c := m.of()
	if c == nil {
		return
	}
	seconds := func(ts uint64) float64 { return float64(safepoint.Time(ts).UnixMilli()) / 1000 }
	p := c.Points()
	to <- prometheus.MustNewConstMetric(txnSafePointGauge, prometheus.GaugeValue, seconds(p.Txn))
	to <- prometheus.MustNewConstMetric(collectPointGauge, prometheus.GaugeValue, seconds(p.CollectPoint()))
	to <- prometheus.MustNewConstMetric(failuresGauge, prometheus.GaugeValue, float64(c.Progress().Failures))
}
