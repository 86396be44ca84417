package sequencing

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
)

// A metric has a series for each keyspace whose sequencer runs in this store.
type metric struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(etcdstore.Stats) float64
}

func newMetric(name, help string, kind prometheus.ValueType, value func(etcdstore.Stats) float64) metric {
	return metric{prometheus.NewDesc("flotilla_sequencer_"+name, help, []string{"keyspace"}, nil), kind, value}
}

var metrics = []metric{
	newMetric("running", "1 for each etcd keyspace whose writes the store orders. Its counters begin at 0 with each new sequencer.",
		prometheus.GaugeValue, func(etcdstore.Stats) float64 { return 1 }),
	newMetric("tail_bytes", "Recent changes that the sequencer keeps in memory.",
		prometheus.GaugeValue, func(s etcdstore.Stats) float64 { return float64(s.TailBytes) }),
	newMetric("commits_total", "Batches of writes that the sequencer has added to the journal.",
		prometheus.CounterValue, func(s etcdstore.Stats) float64 { return float64(s.Commits) }),
	newMetric("busy_seconds_total", "Time in which the sequencer has evaluated and proposed writes. It does so for one "+
		"batch at a time, so a keyspace is at its limit when the rate nears 1.",
		prometheus.CounterValue, func(s etcdstore.Stats) float64 { return s.Busy.Seconds() }),
	newMetric("conflicts_total", "Batches that were repeated because a command or a gateway of 0.6.0 had written first.",
		prometheus.CounterValue, func(s etcdstore.Stats) float64 { return float64(s.Conflicts) }),
	newMetric("rounds_total", "Reads of the keyspace's journal by the sequencer.",
		prometheus.CounterValue, func(s etcdstore.Stats) float64 { return float64(s.Rounds) }),
	newMetric("folds_total", "Times that the sequencer has copied the journal's changes to the keys.",
		prometheus.CounterValue, func(s etcdstore.Stats) float64 { return float64(s.Folds) }),
	newMetric("expired_leases_total", "Expired leases that the sequencer has deleted.",
		prometheus.CounterValue, func(s etcdstore.Stats) float64 { return float64(s.ExpiredLeases) }),
	newMetric("panics_total", "Panics during the evaluation of writes. The cause is a bug, or a transaction that changes "+
		"a key twice. The store logs at most one a minute for each keyspace.",
		prometheus.CounterValue, func(s etcdstore.Stats) float64 { return float64(s.Panics) }),
}

// Describe implements prometheus.Collector.
func (s *Service) Describe(descs chan<- *prometheus.Desc) {
	for _, m := range metrics {
		descs <- m.desc
	}
}

// Collect implements prometheus.Collector.
func (s *Service) Collect(series chan<- prometheus.Metric) {
	for name, stats := range s.Stats() {
		for _, m := range metrics {
			series <- prometheus.MustNewConstMetric(m.desc, m.kind, m.value(stats), name)
		}
	}
}
