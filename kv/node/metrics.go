package node

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/flotillakv/flotilla/engine"
)

// newRegistry returns a registry with the metrics of the process.
func newRegistry() *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return r
}

// engineMetrics exports an engine's counters, which it reads at each scrape.
type engineMetrics struct{ engine engine.Engine }

type engineMetric struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	of   func(engine.Stats) uint64
}

func engineCount(name, help string, of func(engine.Stats) uint64) engineMetric {
	return engineMetric{prometheus.NewDesc("flotilla_engine_"+name, help, nil, nil), prometheus.CounterValue, of}
}

var engineFamilies = []engineMetric{
	{prometheus.NewDesc("flotilla_engine_disk_bytes", "Size of the engine's files.", nil, nil), prometheus.GaugeValue,
		func(s engine.Stats) uint64 { return s.DiskBytes }},
	engineCount("writes_total", "Batches written to the engine.", func(s engine.Stats) uint64 { return s.Writes }),
	engineCount("written_bytes_total", "Bytes of keys and values written.", func(s engine.Stats) uint64 { return s.WrittenBytes }),
	engineCount("flushes_total", "Flushes of memtables to disk.", func(s engine.Stats) uint64 { return s.Flushes }),
	engineCount("compactions_total", "Compactions of the engine's files.", func(s engine.Stats) uint64 { return s.Compactions }),
	engineCount("stalls_total", "Times that writes waited for a compaction. Badger counts only waits of a second or more.",
		func(s engine.Stats) uint64 { return s.Stalls }),
	engineCount("cache_hits_total", "Blocks (pebble) or indexes (Badger) found in the cache.", func(s engine.Stats) uint64 { return s.CacheHits }),
	engineCount("cache_misses_total", "Blocks (pebble) or indexes (Badger) not found in the cache.", func(s engine.Stats) uint64 { return s.CacheMisses }),
}

// Describe implements prometheus.Collector.
func (engineMetrics) Describe(to chan<- *prometheus.Desc) {
	for _, m := range engineFamilies {
		to <- m.desc
	}
}

// Collect implements prometheus.Collector.
func (e engineMetrics) Collect(to chan<- prometheus.Metric) {
	stats := e.engine.Stats()
	for _, m := range engineFamilies {
		to <- prometheus.MustNewConstMetric(m.desc, m.kind, float64(m.of(stats)))
	}
}
