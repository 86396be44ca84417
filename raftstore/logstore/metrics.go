package logstore

import (
	"sync/atomic"
	"time"

	"github.com/pkg/errors"
	"github.com/prometheus/client_golang/prometheus"
)

// Stats of a store since it was opened.
type Stats struct {
	Groups       uint64 `json:"groups"`        // record groups written, each with one write and one sync
	Entries      uint64 `json:"entries"`       // entries in them
	Bytes        uint64 `json:"bytes"`         // written, with headers and padding
	PaddingBytes uint64 `json:"padding_bytes"` // of Bytes
	TornTails    uint64 `json:"torn_tails"`    // cut when the store was opened
	MovedBytes   uint64 `json:"moved_bytes"`   // of cold regions' entries, written again

	SegmentsCreated  uint64 `json:"segments_created"`
	SegmentsRecycled uint64 `json:"segments_recycled"`
	SegmentsRemoved  uint64 `json:"segments_removed"`

	Segments   int    `json:"segments"`   // in the log now
	DiskBytes  int64  `json:"disk_bytes"` // of all segments, in use or spare
	CacheBytes int64  `json:"cache_bytes"`
	Regions    int    `json:"regions"`
	PinnedBy   uint64 `json:"pinned_by"` // region that kept the oldest segment at the last Purge, 0: none
}

// Stats returns the current figures. It is cheap and safe for concurrent use.
func (s *Store) Stats() Stats {
	st := Stats{
		Groups:           s.metrics.groups.Load(),
		Entries:          s.metrics.entries.Load(),
		Bytes:            s.metrics.bytes.Load(),
		PaddingBytes:     s.metrics.padding.Load(),
		TornTails:        s.metrics.tornTails.Load(),
		MovedBytes:       s.metrics.moved.Load(),
		SegmentsCreated:  s.files.created.Load(),
		SegmentsRecycled: s.files.recycled.Load(),
		SegmentsRemoved:  s.files.removed.Load(),
		DiskBytes:        s.files.spareBytes(),
		CacheBytes:       s.cache.bytes.Load(),
		PinnedBy:         s.pinnedBy.Load(),
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	st.Segments, st.Regions = len(s.segments), len(s.regions)
	for _, seg := range s.segments {
		st.DiskBytes += seg.size
	}
	return st
}

// metrics counts for Stats and, when it was given a registerer, for Prometheus.
type metrics struct {
	groups, entries, bytes, padding, tornTails, moved atomic.Uint64

	groupsTotal  prometheus.Counter
	entriesTotal prometheus.Counter
	bytesTotal   prometheus.Counter
	paddingTotal prometheus.Counter
	tornTotal    prometheus.Counter
	syncSeconds  prometheus.Histogram
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	m := &metrics{
		groupsTotal:  counter("flotilla_logstore_groups_total", "Groups of records written to the Raft log, each with one sync."),
		entriesTotal: counter("flotilla_logstore_entries_total", "Entries written to the Raft log."),
		bytesTotal:   counter("flotilla_logstore_written_bytes_total", "Bytes written to the Raft log, including padding."),
		paddingTotal: counter("flotilla_logstore_padding_bytes_total", "Bytes written to the Raft log only to fill blocks."),
		tornTotal:    counter("flotilla_logstore_torn_tails_total", "Incomplete last writes that were discarded when the Raft log was opened."),
		syncSeconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "raft_engine_sync_log_duration_seconds",
			Help:    "Duration of one sync of the Raft log.",
			Buckets: prometheus.ExponentialBuckets(0.00005, 2, 18),
		}),
	}
	if reg == nil {
		return m, nil
	}
	return m, m.register(reg)
}

// register exports the metrics. It reuses collectors that an earlier store has registered.
func (m *metrics) register(reg prometheus.Registerer) error {
	for _, c := range []*prometheus.Counter{&m.groupsTotal, &m.entriesTotal, &m.bytesTotal, &m.paddingTotal, &m.tornTotal} {
		if err := registerOrReuse(reg, c); err != nil {
			return err
		}
	}
	return registerOrReuse(reg, &m.syncSeconds)
}

func registerOrReuse[C prometheus.Collector](reg prometheus.Registerer, c *C) error {
	err := reg.Register(*c)
	var known prometheus.AlreadyRegisteredError
	if errors.As(err, &known) {
		if existing, ok := known.ExistingCollector.(C); ok {
			*c = existing
			return nil
		}
	}
	return errors.Wrap(err, "raft log: register metrics")
}

// synced counts a group that was written and synced.
func (m *metrics) synced(took time.Duration, bytes, padding int) {
	m.groups.Add(1)
	m.bytes.Add(uint64(bytes))
	m.padding.Add(uint64(padding))
	m.groupsTotal.Inc()
	m.bytesTotal.Add(float64(bytes))
	m.paddingTotal.Add(float64(padding))
	m.syncSeconds.Observe(took.Seconds())
}

func (m *metrics) appended(entries int) {
	m.entries.Add(uint64(entries))
	m.entriesTotal.Add(float64(entries))
}

func (m *metrics) cutTail() {
	m.tornTails.Add(1)
	m.tornTotal.Inc()
}
