package raftstore

import (
	"sync"
	"time"
)

// quarantineMemory is long enough for several heartbeats, some of which may be lost, and for the
// scheduler to inspect one of them.
const quarantineMemory = time.Minute

// lastQuarantine remembers a store's last quarantine, because the replica may be replaced before
// the next heartbeat. The zero value is ready for concurrent use.
type lastQuarantine struct {
	mu     sync.Mutex
	region uint64
	until  time.Time
}

// note records that the replica of a region is quarantined now.
func (q *lastQuarantine) note(region uint64, now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.region, q.until = region, now.Add(quarantineMemory)
}

// recent returns the value of extpb.Vitals.Quarantined.
func (q *lastQuarantine) recent(now time.Time) uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	if now.After(q.until) {
		return 0
	}
	return q.region
}
