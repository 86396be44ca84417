package closedtime

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/internal/base"
)

// Outcome is what became of a follower read or a stale read.
type Outcome uint8

// The outcomes of a read.
const (
	Closed     Outcome = iota // served up to the closed time
	Asked                     // served with an index from the leader's store
	Leader                    // left to the ordinary path, because this store leads
	NotReady                  // a stale read beyond the closed time
	Redirected                // a follower read that got no index
)

var outcomes = [...]string{"closed", "asked", "leader", "not_ready", "redirected"}

// Count adds n reads to the metrics.
func (k *Keeper) Count(o Outcome, n int) { k.metrics.reads[o].Add(float64(n)) }

type metrics struct {
	reads                      [len(outcomes)]prometheus.Counter
	rounds, failedPulls, calls prometheus.Counter
	lag, unclosed              prometheus.Gauge
}

// newMetrics makes and registers the metrics; r may be nil.
func newMetrics(r prometheus.Registerer) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	m := &metrics{
		rounds:      counter("flotilla_closed_time_rounds_total", "Rounds in which the store has closed the regions that it leads."),
		failedPulls: counter("flotilla_closed_time_failed_pulls_total", "Requests for closed times that have failed, also those to stores of older releases."),
		calls:       counter("flotilla_txn_follower_read_calls_total", "Calls to leaders' stores for follower reads. One call serves many reads."),
		lag: gauge("flotilla_closed_time_lag_seconds",
			"Age of the oldest closed time of the store's replicas, by the store's clock. It is 0 while no client wants closed times."),
		unclosed: gauge("flotilla_closed_time_unclosed_replicas", "Replicas without a closed time. It is 0 while no client wants closed times."),
	}
	reads := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "flotilla_txn_replica_reads_total",
		Help: "Keys and scans of follower reads and stale reads, by outcome: closed (served locally), asked (served after asking the leader), " +
			"leader (this store leads), not_ready or redirected (sent to the leader).",
	}, []string{"outcome"})
	for o, name := range outcomes {
		m.reads[o] = reads.WithLabelValues(name)
	}
	if r != nil {
		r.MustRegister(reads, m.rounds, m.failedPulls, m.calls, m.lag, m.unclosed)
	}
	return m
}

func (m *metrics) show(s *summary) {
	var lag time.Duration
	if s.oldest != 0 {
		lag = max(0, s.at.Sub(base.Time(s.oldest)))
	}
	m.lag.Set(lag.Seconds())
	m.unclosed.Set(float64(s.unclosed))
}
