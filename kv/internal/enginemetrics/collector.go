package enginemetrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/engine"
)

// Collector exports an engine's counters, which it reads at each scrape.
type Collector struct{ Engine engine.Engine }

type family struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	of   func(engine.Stats) uint64
}

func counter(name, help string, of func(engine.Stats) uint64) family {
	return family{prometheus.NewDesc("flotilla_engine_"+name, help, nil, nil), prometheus.CounterValue, of}
}

var families = []family{
	{prometheus.NewDesc("flotilla_engine_disk_bytes", "Size of the engine's files.", nil, nil), prometheus.GaugeValue,
		func(s engine.Stats) uint64 { return s.DiskBytes }},
	counter("writes_total", "Batches written to the engine.", func(s engine.Stats) uint64 { return s.Writes }),
	counter("written_bytes_total", "Bytes of keys and values written.", func(s engine.Stats) uint64 { return s.WrittenBytes }),
	counter("flushes_total", "Flushes of memtables to disk.", func(s engine.Stats) uint64 { return s.Flushes }),
	counter("compactions_total", "Compactions of the engine's files.", func(s engine.Stats) uint64 { return s.Compactions }),
	counter("stalls_total", "Times that writes waited for a compaction. Badger counts only waits of a second or more.",
		func(s engine.Stats) uint64 { return s.Stalls }),
	counter("cache_hits_total", "Blocks (pebble) or indexes (Badger) found in the cache.", func(s engine.Stats) uint64 { return s.CacheHits }),
	counter("cache_misses_total", "Blocks (pebble) or indexes (Badger) not found in the cache.", func(s engine.Stats) uint64 { return s.CacheMisses }),
}

// Describe implements prometheus.Collector.
func (Collector) Describe(to chan<- *prometheus.Desc) {
	for _, m := range families {
		to <- m.desc
	}
}

// Collect implements prometheus.Collector.
func (c Collector) Collect(to chan<- prometheus.Metric) {
	stats := c.Engine.Stats()
	for _, m := range families {
		to <- prometheus.MustNewConstMetric(m.desc, m.kind, float64(m.of(stats)))
	}
}
