package retired

import (
	"maps"
	"slices"
	"sync"
)

// Logs holds the retired logs of one store. The zero value is empty. It is safe for concurrent use.
type Logs struct {
	mu       sync.Mutex
	sequence map[uint64]uint64 // by region: the engine's sequence that must be durable
	underWay map[uint64]bool   // regions whose logs are being deleted
}

// Add retires a region's log. It is due when the engine's sequence is durable.
func (l *Logs) Add(region, sequence uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sequence == nil {
		l.sequence = map[uint64]uint64{}
	}
	l.sequence[region] = sequence
}

// Has reports whether a region's log waits for the engine.
func (l *Logs) Has(region uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, waits := l.sequence[region]
	return waits
}

// Pending reports whether any log waits for the engine.
func (l *Logs) Pending() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.sequence) > 0
}

// Due returns the regions whose tombstones are durable, sorted, and marks their logs as being deleted.
func (l *Logs) Due(durable uint64) (regions []uint64) {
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
func (l *Logs) All(logs []uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !slices.ContainsFunc(logs, func(id uint64) bool { return !l.underWay[id] })
}

// Done records that the logs of the regions were deleted.
func (l *Logs) Done(regions []uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range regions {
		delete(l.underWay, id)
	}
}
