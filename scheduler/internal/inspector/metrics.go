package inspector

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/scheduler/internal/finding"
)

var (
	findingsGauge = prometheus.NewDesc("flotilla_scheduler_findings",
		"Findings of the cluster, by code and severity. Every code is present, also with 0.", []string{"code", "severity"}, nil)
	survivesGauge = prometheus.NewDesc("flotilla_scheduler_survived_failures",
		"How many more failures the cluster survives at the same time, by what fails: store, scheduler, or a label such as zone.", []string{"of"}, nil)
)

// Metrics returns a collector that exports the findings as gauges. It exports nothing while of
// returns nil, as on a member that does not lead.
func Metrics(of func() *Inspector) prometheus.Collector { return metrics{of} }

type metrics struct{ of func() *Inspector }

// Describe implements prometheus.Collector.
func (metrics) Describe(to chan<- *prometheus.Desc) {
	to <- findingsGauge
	to <- survivesGauge
}

// Collect implements prometheus.Collector.
func (m metrics) Collect(to chan<- prometheus.Metric) {
	in := m.of()
	if in == nil {
		return
	}
	least := make(map[string]int) // a location label may be called "store" or "scheduler", too
	for _, s := range in.Findings(context.Background()).Survives {
		if n, known := least[s.Of]; !known || s.Failures < n {
			least[s.Of] = s.Failures
		}
	}
	for of, n := range least {
		to <- prometheus.MustNewConstMetric(survivesGauge, prometheus.GaugeValue, float64(n), of)
	}
	for i, n := range in.countByKind() {
		to <- prometheus.MustNewConstMetric(findingsGauge, prometheus.GaugeValue, float64(n), finding.Kinds[i].Code, finding.Kinds[i].Severity)
	}
}

// countByKind returns the number of findings for each of finding.Kinds.
func (in *Inspector) countByKind() (counts []int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, k := range finding.Kinds {
		counts = append(counts, in.tracker.Count(k))
	}
	return counts
}
