package election

import (
	"sync"
	"time"

	"github.com/flotillakv/flotilla/scheduler/storage"
)

// Leadership is one term of this member.
type Leadership struct {
	guard storage.Cond
	lease storage.Lease
	ttl   time.Duration
	now   func() time.Time

	mu    sync.Mutex
	until time.Time // monotonic: the lease holds at least until then
	over  bool      // never reset
}

// Guard returns the condition under which this term may write.
func (l *Leadership) Guard() storage.Cond { return l.guard }

// Valid reports whether this member is certainly still the leader. Call it after computing
// a response and before sending it, because the term may end during the computation.
func (l *Leadership) Valid() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.over && l.now().Before(l.until)
}

// extend counts the lease from when its renewal was sent: etcd began no earlier.
// A tenth stays unused, for clocks that run at different speeds.
func (l *Leadership) extend(sent time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if until := sent.Add(l.ttl - l.ttl/10); until.After(l.until) {
		l.until = until
	}
}

func (l *Leadership) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.over = true
}
