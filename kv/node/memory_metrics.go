package node

import (
	"runtime/metrics"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/kv/server"
)

// memoryMetrics exports the memory use and the share of each component.
type memoryMetrics struct {
	node *Node
	room *server.Room
}

var (
	memoryHeld  = prometheus.NewDesc("tikv_server_mem_trace_sum", "Bytes of memory that each component uses, by its own count.", []string{"name"}, nil)
	memoryShare = prometheus.NewDesc("flotilla_server_memory_share_bytes", "Bytes of storage.memory-limit that each component may use.", []string{"name"}, nil)
	memoryLimit = prometheus.NewDesc("flotilla_server_memory_limit_bytes", "The memory limit of the process: memory-limit of flotilla server, storage.memory-limit of a separate store, or GOMEMLIMIT.", nil, nil)
	memoryUsed  = prometheus.NewDesc("tikv_server_memory_usage", "Bytes of memory that the process uses, which may run other roles or stores too.", nil, nil)
)

// Describe implements prometheus.Collector.
func (memoryMetrics) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{memoryHeld, memoryShare, memoryLimit, memoryUsed} {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (m memoryMetrics) Collect(to chan<- prometheus.Metric) {
	n := m.node
	share, engine := n.memory, n.engine.Stats()
	writes, messages := n.store.Waiting()
	gauge := func(d *prometheus.Desc, value int64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value), labels...)
	}
	for _, owner := range []struct {
		name        string
		held, share int64
	}{
		{"engine-memtables", int64(engine.MemtableBytes), 3 * share.memtable},
		{"engine-cache", int64(engine.CacheBytes), share.cache + share.loan},
		{"raftstore-entry_cache", n.raftLog.Stats().CacheBytes, share.logCache},
		{"raftstore-writes", writes, share.writes},
		{"raftstore-messages", messages, share.messages},
		{"server-requests", n.server.RequestBytes(), share.requests},
		{"server-answers", m.room.Bytes(), share.answers},
		{"feed-notes", n.changes.Bytes(), share.watches()},
		{"feed-responses", n.feed.UnsentBytes(), share.watches()},
		{"txn-deleted-runs", int64(n.deletedRuns.Bytes()), share.deletedRuns()},
		{"txn-locks", int64(n.locks.View().Len()) * lockBytes, share.locks},
	} {
		gauge(memoryHeld, owner.held, owner.name)
		gauge(memoryShare, owner.share, owner.name)
	}
	gauge(memoryLimit, n.processLimit())
	gauge(memoryUsed, processMemory())
}

// processMemory returns the bytes that the Go runtime holds from the operating system.
func processMemory() int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() - samples[1].Value.Uint64())
}
