package feed

import "github.com/prometheus/client_golang/prometheus"

type metrics struct {
	watches                prometheus.Gauge
	changes, scans, resets prometheus.Counter
}

// newMetrics creates and registers the metrics; r may be nil.
func newMetrics(r prometheus.Registerer) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	m := &metrics{
		watches: prometheus.NewGauge(prometheus.GaugeOpts{Name: "flotilla_feed_watches", Help: "Open streams of the change feed."}),
		changes: counter("flotilla_feed_changes_total", "Puts and deletes that were sent to watchers."),
		scans:   counter("flotilla_feed_scans_total", "Scans of a region for a watch. If it keeps rising, a watcher is slower than the writes."),
		resets:  counter("flotilla_feed_resets_total", "Pages of keys whose whole contents were sent to a watcher."),
	}
	if r != nil {
		r.MustRegister(m.watches, m.changes, m.scans, m.resets)
	}
	return m
}
