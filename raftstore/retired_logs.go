package raftstore

import (
	"maps"
	"slices"
	"sync"
)

// retiredLogs holds the logs of destroyed and merged replicas until they can be deleted.
//
// A replica's range is free once the apply worker has written its tombstone and deleted its rows,
// or has given them to a merge's target. Its log must stay until the engine has made that durable:
// a crash may lose the tombstone, and the replica then returns as it was and needs its log. Until
// the log is deleted, the store admits no other peer of the region.
//
// destroy.go and merge.go of raftstore/peer describe the earlier steps.
//
// The zero value is empty. It is safe for concurrent use.
type retiredLogs struct {
	mu       sync.Mutex
	sequence map[uint64]uint64 // by region: the engine's sequence that must be durable
	underWay map[uint64]bool   // regions whose logs are being deleted
}

// Add retires a region's log. It is due when the engine's sequence is durable.
func (l *retiredLogs) Add(region, sequence uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sequence == nil {
		l.sequence = map[uint64]uint64{}
	}
	l.sequence[region] = sequence
}

// Has reports whether a region's log waits for the engine.
func (l *retiredLogs) Has(region uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, waits := l.sequence[region]
	return waits
}

// Pending reports whether any log waits for the engine.
func (l *retiredLogs) Pending() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.sequence) > 0
}

// Due returns the regions whose tombstones are durable, sorted, and marks their logs as being deleted.
func (l *retiredLogs) Due(durable uint64) (regions []uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(l.sequence)) {
		if l.sequence[id] <= durable {
			regions = append(regions, id)
			delete(l.sequence, id)
			if l.underWay == nil {
				l.underWay = map[uint64]bool{}
			}
			l.underWay[id] = true
		}
	}
	return regions
}

// All reports whether all the given logs are being deleted.
func (l *retiredLogs) All(logs []uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !slices.ContainsFunc(logs, func(id uint64) bool { return !l.underWay[id] })
}

// Done records that the logs of the regions were deleted.
func (l *retiredLogs) Done(regions []uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range regions {
		delete(l.underWay, id)
	}
}

// deleteRetiredLogs deletes the logs of replicas whose tombstones are durable.
func (s *Store) deleteRetiredLogs() {
	due := s.retiredLogs.Due(s.options.Engine.DurableSeq())
	if len(due) == 0 {
		return
	}
	if s.options.Emptied != nil && s.retiredLogs.All(s.options.Log.Regions()) {
		if err := s.options.Emptied(); err != nil {
			s.fail(err)
			return
		}
	}
	group := s.logWriter.Group()
	for _, id := range due {
		group.Destroy(id)
		// A merge does not wait until its source's last install is durable. Until now a crash
		// could have brought back the region, which would have needed the file.
		s.arrivals.release(id)
	}
	s.logWriter.Submit(group, afterSync{deleted: due})
}

// wantsFlush reports whether a peer, a snapshot or a retired log waits for the engine's
// flush. It resets flushWanted.
func (s *Store) wantsFlush() bool {
	return s.flushWanted.Swap(false) || s.retiredLogs.Pending()
}
