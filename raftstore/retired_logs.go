package raftstore

import (
	"maps"
	"slices"
	"sync"
)

// retiredLogs holds the logs of destroyed and merged replicas until they can be deleted.
//
// A replica's range is free once the apply worker has written its tombstone and deleted its
// rows, or has given them to a merge's target. Its log must stay until the engine has made
// that durable: a crash may lose the tombstone, and the replica then returns as it was and
// needs its log. Until the log is deleted, the store admits no other peer of the region.
//
// peer/destroy.go and peer/merge.go describe the earlier steps.
type retiredLogs struct {
	mu       sync.Mutex
	sequence map[uint64]uint64 // by region: the engine's sequence that must be durable
	underWay map[uint64]bool   // regions whose logs are being deleted
}

func (b *retiredLogs) add(region, sequence uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.sequence == nil {
		b.sequence = map[uint64]uint64{}
	}
	b.sequence[region] = sequence
}

// has reports whether a region's log waits for the engine.
func (b *retiredLogs) has(region uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, waits := b.sequence[region]
	return waits
}

// pending reports whether any log waits for the engine.
func (b *retiredLogs) pending() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.sequence) > 0
}

// due returns the regions whose tombstones are durable, sorted, and marks their logs as being deleted.
func (b *retiredLogs) due(durable uint64) (regions []uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(b.sequence)) {
		if b.sequence[id] <= durable {
			regions = append(regions, id)
			delete(b.sequence, id)
			if b.underWay == nil {
				b.underWay = map[uint64]bool{}
			}
			b.underWay[id] = true
		}
	}
	return regions
}

// all reports whether all the given logs are being deleted.
func (b *retiredLogs) all(logs []uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !slices.ContainsFunc(logs, func(id uint64) bool { return !b.underWay[id] })
}

// done records that the logs of the regions were deleted.
func (b *retiredLogs) done(regions []uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, id := range regions {
		delete(b.underWay, id)
	}
}

// deleteRetiredLogs deletes the logs of replicas whose tombstones are durable.
func (s *Store) deleteRetiredLogs() {
	due := s.retiredLogs.due(s.options.Engine.DurableSeq())
	if len(due) == 0 {
		return
	}
	if s.options.Emptied != nil && s.retiredLogs.all(s.options.Log.Regions()) {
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
	return s.flushWanted.Swap(false) || s.retiredLogs.pending()
}
