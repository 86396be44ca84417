package snap

import (
	"time"

	"github.com/pkg/errors"
	"github.com/prometheus/client_golang/prometheus"
)

// Metrics of a Manager.
type Metrics struct {
	active  *prometheus.GaugeVec
	bytes   *prometheus.CounterVec
	seconds *prometheus.HistogramVec
}

// NewMetrics creates the metrics and registers them, unless reg is nil. It reuses
// collectors that are already registered.
func NewMetrics(reg prometheus.Registerer) (*Metrics, error) {
	m := &Metrics{
		active: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "flotilla_snap_active",
			Help: "Snapshots in progress, by work: building, sending, receiving or ingesting.",
		}, []string{"work"}),
		bytes: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "flotilla_snap_bytes_total",
			Help: "Bytes of snapshots processed, by work: building, sending, receiving or ingesting.",
		}, []string{"work"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "flotilla_snap_duration_seconds",
			Help:    "Time to build, send, receive or ingest a snapshot, by work and outcome (ok or failed).",
			Buckets: prometheus.ExponentialBuckets(0.005, 2, 18),
		}, []string{"work", "outcome"}),
	}
	if reg == nil {
		return m, nil
	}
	if err := register(reg, &m.active); err != nil {
		return nil, err
	}
	if err := register(reg, &m.bytes); err != nil {
		return nil, err
	}
	return m, register(reg, &m.seconds)
}

func register[C prometheus.Collector](reg prometheus.Registerer, c *C) error {
	err := reg.Register(*c)
	var known prometheus.AlreadyRegisteredError
	if errors.As(err, &known) {
		if existing, ok := known.ExistingCollector.(C); ok {
			*c = existing
			return nil
		}
	}
	return errors.Wrap(err, "snap: register metrics")
}

func (m *Metrics) began(w Work) { m.active.WithLabelValues(w.String()).Inc() }

func (m *Metrics) moved(w Work, bytes int) {
	m.bytes.WithLabelValues(w.String()).Add(float64(bytes))
}

func (m *Metrics) ended(w Work, took time.Duration, err error) {
	outcome := "ok"
	if err != nil {
		outcome = "failed"
	}
	m.active.WithLabelValues(w.String()).Dec()
	m.seconds.WithLabelValues(w.String(), outcome).Observe(took.Seconds())
}
