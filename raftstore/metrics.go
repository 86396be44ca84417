package raftstore

import (
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/raftstore/peer"
)

// metrics are exported when the store was given a registerer. A metric with an equivalent
// in TiKV has TiKV's name.
type metrics struct {
	registerer prometheus.Registerer // nil: not exported
	all        []prometheus.Collector

	appendLog prometheus.Histogram // one write and sync of the log
	applyLog  prometheus.Histogram // one round of an apply worker
	rounds    prometheus.Histogram // one round of a raft worker

	proposals    prometheus.Counter
	entries      prometheus.Counter
	compacts     prometheus.Counter
	leaseReads   prometheus.Counter
	quorumRead   prometheus.Counter
	replicaReads prometheus.Counter

	regions prometheus.Gauge
	leaders prometheus.Gauge

	quarantined  prometheus.Counter
	checked      [peer.NoMajority + 1]prometheus.Counter // by verdict
	inconsistent prometheus.Gauge
	diskFull     prometheus.Gauge
	merges       prometheus.Counter

	checks prometheus.Histogram // one scan of a region
	splits prometheus.Counter

	debt     prometheus.Gauge   // of the engine
	heldBack prometheus.Counter // seconds that writes spent in the throttle

	dropped *prometheus.CounterVec // by reason
	busy    *prometheus.CounterVec // by limit
	sent    []prometheus.Counter   // by message type
}

func newMetrics(registerer prometheus.Registerer) (*metrics, error) {
	m := &metrics{registerer: registerer}
	m.appendLog = m.histogram("tikv_raftstore_append_log_duration_seconds", "Duration of one write and sync of the Raft log.")
	m.applyLog = m.histogram("tikv_raftstore_apply_log_duration_seconds", "Duration of one round of applying committed entries.")
	m.rounds = m.histogram("flotilla_raftstore_round_duration_seconds", "Duration of one round in which a Raft worker handles the messages of its regions.")

	proposals := m.counters("tikv_raftstore_proposal_total", "Raft proposals, by type: normal or compact_log.", "type")
	m.proposals, m.compacts = proposals.WithLabelValues("normal"), proposals.WithLabelValues("compact_log")
	m.entries = m.counter("flotilla_raftstore_entries_total", "Entries appended to the logs of regions.")
	reads := m.counters("flotilla_raftstore_reads_total", "Engine snapshots taken for reads, by path: lease (the leader alone), quorum or replica (a follower).", "path")
	m.leaseReads, m.quorumRead, m.replicaReads = reads.WithLabelValues("lease"), reads.WithLabelValues("quorum"), reads.WithLabelValues("replica")
	regions := m.gauges("tikv_raftstore_region_count", "Regions on this store, by type: region (all) or leader (those that it leads).", "type")
	m.regions, m.leaders = regions.WithLabelValues("region"), regions.WithLabelValues("leader")
	m.quarantined = m.counter("flotilla_raftstore_quarantined_total", "Replicas quarantined because their logs had lost entries or their rows were wrong.")
	checked := m.counters("flotilla_raftstore_consistency_checks_total", "Consistency checks of this store's replicas, by result: same, different, no_majority or undone (no verdict).", "result")
	for verdict, name := range []string{"undone", "same", "different", "no_majority"} {
		m.checked[verdict] = checked.WithLabelValues(name)
	}
	m.inconsistent = m.gauge("flotilla_raftstore_inconsistent_regions", "Regions on this store in which no majority of replicas has the same data.")
	m.checks = m.histogram("flotilla_raftstore_check_split_duration_seconds", "Duration of one scan of a region that may be too large.")
	m.splits = m.counter("flotilla_raftstore_splits_total", "Splits that this store's replicas have applied.")
	m.merges = m.counter("flotilla_raftstore_merges_total", "Merges that this store's replicas have applied.")
	m.diskFull = m.gauge("flotilla_raftstore_disk_full", "How full the disk is: 0 has space, 1 rejects writes, 2 also rejects commits and drops entries from other stores, 3 also rejects deletions.")
	m.debt = m.gauge("flotilla_raftstore_engine_debt", "How close the engine is to a write stall. At 1, the next write may wait for a flush or a compaction.")
	m.heldBack = m.counter("flotilla_raftstore_write_throttle_seconds_total", "Total time that writes were delayed so that the engine could keep up.")
	m.dropped = m.counters("tikv_raftstore_raft_dropped_message_total", "Raft messages received and dropped, by reason.", "type")
	m.busy = m.counters("flotilla_raftstore_busy_total", "Requests rejected because a limit was reached, by limit: region, store, reads, engine or disk.", "limit")

	sent := m.counters("tikv_raftstore_raft_sent_message_total", "Raft messages sent, by type.", "type")
	m.sent = make([]prometheus.Counter, len(eraftpb.MessageType_name))
	for t := range m.sent {
		name := eraftpb.MessageType_name[int32(t)]
		m.sent[t] = sent.WithLabelValues(strings.ToLower(strings.TrimPrefix(name, "Msg")))
	}
	return m, m.register()
}

func (m *metrics) histogram(name, help string) prometheus.Histogram {
	h := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: name, Help: help, Buckets: prometheus.ExponentialBuckets(0.00002, 2, 20),
	})
	m.all = append(m.all, h)
	return h
}

func (m *metrics) counter(name, help string) prometheus.Counter {
	c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	m.all = append(m.all, c)
	return c
}

func (m *metrics) gauge(name, help string) prometheus.Gauge {
	g := prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	m.all = append(m.all, g)
	return g
}

func (m *metrics) counters(name, help, label string) *prometheus.CounterVec {
	c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{label})
	m.all = append(m.all, c)
	return c
}

func (m *metrics) gauges(name, help, label string) *prometheus.GaugeVec {
	g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, []string{label})
	m.all = append(m.all, g)
	return g
}

func (m *metrics) register() error {
	if m.registerer == nil {
		return nil
	}
	for i, c := range m.all {
		if err := m.registerer.Register(c); err != nil {
			m.all = m.all[:i]
			m.unregister()
			return errors.Wrap(err, "register metrics")
		}
	}
	return nil
}

// unregister removes the metrics from the registerer, so that the store can be opened again.
func (m *metrics) unregister() {
	if m.registerer == nil {
		return
	}
	for _, c := range m.all {
		m.registerer.Unregister(c)
	}
}

// round counts one round of a raft worker.
func (m *metrics) round(took time.Duration, c *peer.Counters) {
	m.rounds.Observe(took.Seconds())
	if c.Proposals > 0 {
		m.proposals.Add(float64(c.Proposals))
	}
	if c.Entries > 0 {
		m.entries.Add(float64(c.Entries))
	}
	if c.Compactions > 0 {
		m.compacts.Add(float64(c.Compactions))
	}
}

func (m *metrics) sentMessages(messages []*raft_serverpb.RaftMessage) {
	for _, message := range messages {
		if t := int(message.Message.GetMsgType()); t < len(m.sent) {
			m.sent[t].Inc()
		}
	}
}

// drop counts a dropped Raft message, unless reason is empty, and returns err.
func (m *metrics) drop(reason string, err error) error {
	if reason != "" {
		m.dropped.WithLabelValues(reason).Inc()
	}
	return err
}
