package api

import (
	"encoding/hex"
	"net/http"
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// healthAnswer is the health report with the cluster's id. The id is also a string, because
// JavaScript and jq round such large numbers.
type healthAnswer struct {
	ClusterID     uint64 `json:"cluster_id"`
	ClusterIDText string `json:"cluster_id_text"`
	*health.Report
}

// clusterHealth serves the health report.
func (h *handler) clusterHealth(w http.ResponseWriter, r *http.Request) {
	c, report := h.Cluster(), h.Health()
	if c == nil || report == nil {
		refuse(w, errNotLeading)
		return
	}
	reply(w, http.StatusOK, healthAnswer{c.ID(), strconv.FormatUint(c.ID(), 10), maskReport(report, h.mask(r))})
}

// maskReport does not change the report, which all requests share.
func maskReport(report *health.Report, mask *keyspace.Mask) *health.Report {
	if mask == nil {
		return report
	}

	masked := *report
	masked.Marked = slices.Clone(report.Marked)
	for i := range masked.Marked {
		m := &masked.Marked[i]
		start, _ := hex.DecodeString(m.StartKey) // package health has encoded both
		end, _ := hex.DecodeString(m.EndKey)
		m.StartKey, m.EndKey = showBounds(mask, start, end)
	}
	return &masked
}

// HealthMetrics returns a collector that exports the health report as gauges. It exports nothing
// while of returns nil, as on a member that does not lead.
func HealthMetrics(of func() *health.Report) prometheus.Collector { return healthMetrics{of} }

type healthMetrics struct{ of func() *health.Report }

var healthGauges = []struct {
	about *prometheus.Desc
	of    func(*health.Report) int
}{
	{gauge("healthy", "1 if every scheduler is up, every store is up and accepts writes, and every region has its replicas and a leader."), func(r *health.Report) int {
		if r.Healthy {
			return 1
		}
		return 0
	}},
	{gauge("stores", "Stores of the cluster."), func(r *health.Report) int { return r.Counts.Stores }},
	{gauge("stores_down", "Stores that do not respond or have stopped."), func(r *health.Report) int { return r.Counts.StoresDown }},
	{gauge("stores_leaving", "Stores that are being removed."), func(r *health.Report) int { return r.Counts.StoresLeaving }},
	{gauge("stores_disk_full", "Stores that reject writes because their disk is full."), func(r *health.Report) int { return r.Counts.StoresFull }},
	{gauge("regions", "Regions of the cluster."), func(r *health.Report) int { return r.Counts.Regions }},
	{gauge("regions_without_majority", "Regions that cannot accept writes, because too few replicas are up and complete."), func(r *health.Report) int { return r.Counts.WithoutMajority }},
	{gauge("regions_without_leader", "Regions that have no leader and cannot serve requests."), func(r *health.Report) int { return r.Counts.WithoutLeader }},
	{gauge("regions_short_of_replicas", "Regions that have a majority, but fewer replicas than configured."), func(r *health.Report) int { return r.Counts.Short }},
	{gauge("regions_sharing_a_location", "Regions with several replicas that share the first location label, such as the zone."), func(r *health.Report) int { return r.Counts.SharingLocation }},
	{gauge("unknown_ranges", "Key ranges for which no region is known."), func(r *health.Report) int { return r.Counts.Gaps }},
	{gauge("settings_unconfirmed", "1 while a recovered scheduler neither balances nor collects garbage, because its settings are not confirmed."), func(r *health.Report) int {
		if r.Unconfirmed != "" {
			return 1
		}
		return 0
	}},
}

var (
	backupGauge        = gauge("last_backup_seconds", "Unix time of the data in the newest backup of all keys; 0 before the first one.")
	partialBackupGauge = gauge("last_partial_backup_seconds", "Unix time of the data in the newest backup of a prefix; 0 before the first one.")
)

func backupTime(about *prometheus.Desc, b *health.Backup) prometheus.Metric {
	var seconds float64
	if b != nil {
		seconds = float64(b.Time.UnixMilli()) / 1000
	}
	return prometheus.MustNewConstMetric(about, prometheus.GaugeValue, seconds)
}

func gauge(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("flotilla_scheduler_"+name, help, nil, nil)
}

// Describe implements prometheus.Collector.
func (m healthMetrics) Describe(to chan<- *prometheus.Desc) {
	for _, g := range healthGauges {
		to <- g.about
	}
	to <- backupGauge
	to <- partialBackupGauge
}

// Collect implements prometheus.Collector.
func (m healthMetrics) Collect(to chan<- prometheus.Metric) {
	report := m.of()
	if report == nil {
		return
	}
	for _, g := range healthGauges {
		to <- prometheus.MustNewConstMetric(g.about, prometheus.GaugeValue, float64(g.of(report)))
	}
	to <- backupTime(backupGauge, report.Backups.Whole)
	to <- backupTime(partialBackupGauge, report.Backups.Partial)
}
