package lockwait

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

type metrics struct {
	waiters                            prometheus.Gauge
	seconds                            prometheus.Histogram
	timeouts, deadlocks, failedReports prometheus.Counter
}

// newMetrics makes and registers the metrics; r may be nil.
func newMetrics(r prometheus.Registerer) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	m := &metrics{
		waiters: prometheus.NewGauge(prometheus.GaugeOpts{Name: "flotilla_lock_waiters", Help: "Requests that wait for the lock of another transaction."}),
		seconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "flotilla_lock_wait_seconds", Help: "Duration of the requests that have waited for a lock.", Buckets: prometheus.ExponentialBuckets(0.001, 2, 12),
		}),
		timeouts:      counter("flotilla_lock_wait_timeouts_total", "Waits for a lock that ended by their timeout. The client may ask again."),
		deadlocks:     counter("flotilla_deadlocks_total", "Waits for a lock that this store has ended to break a deadlock."),
		failedReports: counter("flotilla_deadlock_detector_failures_total", "Reports of waits that the deadlock detector has not responded to."),
	}
	if r != nil {
		r.MustRegister(m.waiters, m.seconds, m.timeouts, m.deadlocks, m.failedReports)
	}
	return m
}

// ended records a request that has waited.
func (m *metrics) ended(took time.Duration, err error) {
	m.seconds.Observe(took.Seconds())
	switch {
	case errors.As(err, new(*Timeout)):
		m.timeouts.Inc()
	case errors.As(err, new(*Deadlock)):
		m.deadlocks.Inc()
	}
}
