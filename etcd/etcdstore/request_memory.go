package etcdstore

import "sync"

const (
	// callOverhead estimates the memory of a forwarded call beside its request and its rows.
	callOverhead = 2 << 10

	// maxOversized is the number of keyspaces that may each have one call beyond their share.
	maxOversized = 4
)

// requestMemory limits what forwarded calls hold in a store. A keyspace may hold as much as all
// keyspaces together leave free, so a busy one cannot keep the others out. A call that does not fit
// is declined, and waits in its gateway, which divides its own memory among the applications.
type requestMemory struct {
	mu        sync.Mutex
	free      int
	held      map[*Store]int
	oversized map[*Store]bool
}

func newRequestMemory(limit int) *requestMemory {
	return &requestMemory{free: limit, held: make(map[*Store]int), oversized: make(map[*Store]bool)}
}

// admission is the memory of one forwarded call. Nil admits a call that holds none.
type admission struct {
	memory        *requestMemory
	store         *Store
	request, held int
	oversized     bool
}

// admit returns nil if the call must be declined.
func (m *requestMemory) admit(s *Store, requestBytes int) *admission {
	a := &admission{memory: m, store: s, request: callOverhead + 2*requestBytes} // encoded and decoded
	if !a.tryHold(0) {
		return nil
	}
	return a
}

// tryHold accounts for the bytes that the call has read so far.
func (a *admission) tryHold(read int) bool {
	if a == nil {
		return false
	}
	more := a.request + read - a.held
	if more <= 0 || a.oversized {
		return true
	}

	m := a.memory
	m.mu.Lock()
	defer m.mu.Unlock()

	switch {
	case m.held[a.store]+more <= m.free-more:
		m.held[a.store] += more
		m.free -= more
		a.held += more
	case !m.oversized[a.store] && len(m.oversized) < maxOversized:
		m.oversized[a.store], a.oversized = true, true
	default:
		return false
	}
	return true
}

func (a *admission) end() {
	if a == nil {
		return
	}

	m := a.memory
	m.mu.Lock()
	defer m.mu.Unlock()

	m.free += a.held
	if m.held[a.store] -= a.held; m.held[a.store] == 0 {
		delete(m.held, a.store)
	}
	if a.oversized {
		delete(m.oversized, a.store)
	}
}
