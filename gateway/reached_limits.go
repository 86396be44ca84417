package gateway

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/internal/rpc/linkcheck"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// reachedFor is how long a limit is reported after an application has last reached it. It spans the
// pauses between the retries of common clients.
const reachedFor = 5 * time.Minute

// reachedLimits remembers which applications have reached a limit, for the scheduler's findings.
type reachedLimits struct {
	log     *slog.Logger
	counter *prometheus.CounterVec

	mu   sync.Mutex
	last map[scheduler.ReachedLimit]time.Time
}

// note implements core.Options.Reached.
func (r *reachedLimits) note(application, limit string) {
	application = strings.ToValidUTF8(application, "?") // it comes from a certificate
	r.counter.WithLabelValues(application, limit).Inc()

	r.mu.Lock()
	defer r.mu.Unlock()

	key, now := scheduler.ReachedLimit{Application: application, Limit: limit}, time.Now()
	last, known := r.last[key]
	if !known && len(r.last) >= linkcheck.MaxTargets {
		return
	}
	if now.Sub(last) > reachedFor {
		r.log.Warn("an application has reached a limit of the gateway: see flotilla status", "application", application, "limit", limit)
	}

	if r.last == nil {
		r.last = make(map[scheduler.ReachedLimit]time.Time)
	}
	r.last[key] = now
}

func (r *reachedLimits) recent() []scheduler.ReachedLimit {
	r.mu.Lock()
	defer r.mu.Unlock()

	maps.DeleteFunc(r.last, func(_ scheduler.ReachedLimit, last time.Time) bool { return time.Since(last) > reachedFor })
	return slices.Collect(maps.Keys(r.last))
}
