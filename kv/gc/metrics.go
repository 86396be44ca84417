package gc

import "github.com/prometheus/client_golang/prometheus"

type metrics struct {
	read, deleted, sweeps *prometheus.CounterVec
	waiting               *prometheus.GaugeVec
	rate                  prometheus.Gauge
}

// newMetrics makes and registers the metrics; r may be nil.
func newMetrics(r prometheus.Registerer) *metrics {
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	m := &metrics{
		read:    counter("flotilla_gc_read_rows_total", "Rows that garbage collection has read, by kind of garbage: versions, or expired (raw values).", "garbage"),
		deleted: counter("flotilla_gc_deleted_rows_total", "Rows that garbage collection has deleted in regions that this store leads.", "garbage"),
		sweeps:  counter("flotilla_gc_sweeps_total", "Visits of garbage collection to a region, by result: ok or failed. A failed visit is repeated.", "garbage", "result"),
		waiting: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "flotilla_gc_waiting_regions", Help: "Regions that this store leads and that garbage collection has yet to visit.",
		}, []string{"garbage"}),
		rate: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "flotilla_gc_rate_limit_rows", Help: "Rows that the last sweep could delete per second. It exceeds gc.rows-per-sec while collection catches up.",
		}),
	}
	if r != nil {
		r.MustRegister(m.read, m.deleted, m.sweeps, m.waiting, m.rate)
	}
	return m
}
