package raftstore

import (
	"maps"
	"slices"
	"sync"
)

// retiredLogs are logs of regions that are gone, which the engine may not know for good
// yet: until then a crash could bring a region back, and it would need its log.
type retiredLogs struct {
	mu       sync.Mutex
	sequence map[uint64]uint64 // by region: the engine's batch that ends it
	underWay map[uint64]bool   // regions whose logs are being destroyed
}

func (b *retiredLogs) add(region, sequence uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.sequence == nil {
		b.sequence = map[uint64]uint64{}
	}
	b.sequence[region] = sequence
}

// has says whether a region's log waits.
func (b *retiredLogs) has(region uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, waits := b.sequence[region]
	return waits
}

// pending says whether any wait.
func (b *retiredLogs) pending() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.sequence) > 0
}

// due are the regions whose end is durable, in order; they are listed no more.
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

// all says whether nothing but logs that are being destroyed is left.
func (b *retiredLogs) all(logs []uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !slices.ContainsFunc(logs, func(id uint64) bool { return !b.underWay[id] })
}

// done: these logs are gone.
func (b *retiredLogs) done(regions []uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, id := range regions {
		delete(b.underWay, id)
	}
}

// deleteRetiredLogs destroys the logs of regions whose end the engine has for good.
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
		// A snapshot that a crash would have had to install again, had it brought the
		// region back: a merge does not wait for that.
		s.arrivals.release(id)
	}
	s.logWriter.Submit(group, afterSync{deleted: due})
}

// wantsFlush says that what is gone waits for the engine to know it for good.
func (s *Store) wantsFlush() bool {
	return s.flushWanted.Swap(false) || s.retiredLogs.pending()
}
