package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/engine"
)

// engineCollector exports the counters of a storage engine to Prometheus.
//
// It reads them at each scrape and keeps no state, so the engines need not know Prometheus.
type engineCollector struct{ Engine engine.Engine }

type engineFamily struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	of   func(engine.Stats) uint64
}

func engineCounter(name, help string, of func(engine.Stats) uint64) engineFamily {
	return engineFamily{prometheus.NewDesc("flotilla_engine_"+name, help, nil, nil), prometheus.CounterValue, of}
}

var engineFamilies = []engineFamily{
	{prometheus.NewDesc("flotilla_engine_disk_bytes", "Size of the engine's files.", nil, nil), prometheus.GaugeValue,
		func(s engine.Stats) uint64 { return s.DiskBytes }},
	engineCounter("writes_total", "Batches written to the engine.", func(s engine.Stats) uint64 { return s.Writes }),
	engineCounter("written_bytes_total", "Bytes of keys and values written.", func(s engine.Stats) uint64 { return s.WrittenBytes }),
	engineCounter("flushes_total", "Flushes of memtables to disk.", func(s engine.Stats) uint64 { return s.Flushes }),
	engineCounter("compactions_total", "Compactions of the engine's files.", func(s engine.Stats) uint64 { return s.Compactions }),
	engineCounter("stalls_total", "Times that writes waited for a compaction. Badger counts only waits of a second or more.",
		func(s engine.Stats) uint64 { return s.Stalls }),
	engineCounter("cache_hits_total", "Blocks (pebble) or indexes (Badger) found in the cache.", func(s engine.Stats) uint64 { return s.CacheHits }),
	engineCounter("cache_misses_total", "Blocks (pebble) or indexes (Badger) not found in the cache.", func(s engine.Stats) uint64 { return s.CacheMisses }),
}

// Describe implements prometheus.Collector.
func (engineCollector) Describe(to chan<- *prometheus.Desc) {
	for _, m := range engineFamilies {
		to <- m.desc
	}
}

// Collect implements prometheus.Collector.
func (c engineCollector) Collect(to chan<- prometheus.Metric) {
	stats := c.Engine.Stats()
	for _, m := range engineFamilies {
		to <- prometheus.MustNewConstMetric(m.desc, m.kind, float64(m.of(stats)))
	}
}
