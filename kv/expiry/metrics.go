package expiry

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	delay          prometheus.Histogram
	read, failures prometheus.Counter
}

// newMetrics creates and registers the metrics; r may be nil.
func newMetrics(r prometheus.Registerer, x *Index) *metrics {
	factory := promauto.With(r)
	factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "flotilla_expiry_index_bytes",
		Help: "Memory with which the store finds the transactional keys that are due.",
	}, func() float64 { return float64(x.state().bytes) })
	factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "flotilla_expiry_unread_ranges",
		Help: "Key ranges that wait to be searched for deadlines, as after a start. Their keys may expire late.",
	}, func() float64 { return float64(x.state().unread) })

	return &metrics{
		delay: factory.NewHistogram(prometheus.HistogramOpts{
			Name:    "flotilla_expiry_delay_seconds",
			Help:    "Time from the deadline of a transactional key to its deletion. The count is that of expired keys.",
			Buckets: []float64{0.1, 0.25, 0.5, 1, 2.5, 10, 60, 600},
		}),
		read: factory.NewCounter(prometheus.CounterOpts{
			Name: "flotilla_expiry_read_keys_total",
			Help: "Keys that the store has read to find deadlines.",
		}),
		failures: factory.NewCounter(prometheus.CounterOpts{
			Name: "flotilla_expiry_failures_total",
			Help: "Attempts to delete due keys that have failed, as after a change of leader. They are repeated.",
		}),
	}
}
