package kubeload

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/tests/measure"
)

// Latencies describes one kind of request, or the events.
type Latencies struct {
	Count             int
	Median, P99, Most time.Duration
}

type latencies struct {
	slow atomic.Int64

	mu  sync.Mutex
	all []time.Duration
}

func (l *latencies) add(due time.Time, limit time.Duration) {
	took := time.Since(due)
	if took >= limit {
		l.slow.Add(1)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, took)
}

// take also forgets the latencies.
func (l *latencies) take() Latencies {
	l.mu.Lock()
	all := l.all
	l.all = nil
	l.slow.Store(0)
	l.mu.Unlock()
	if len(all) == 0 {
		return Latencies{}
	}
	return Latencies{len(all), measure.Median(all), measure.Percentile(all, 99), slices.Max(all)}
}
