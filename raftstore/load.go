package raftstore

import (
	"math"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/pb/figurespb"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/traffic"
)

// load is the traffic of a replica, and how much of it was reported.
type load struct {
	traffic.Meter
	inRegionReports traffic.Counts // owned by the raft worker
	inStoreReports  traffic.Counts // owned by the ticker
	taken           traffic.Sums   // owned by the caller of TakeTraffic
}

// meter returns the replica's meter, which it creates on first use.
func (m *member) meter() *traffic.Meter {
	if m.load.Load() == nil {
		m.load.CompareAndSwap(nil, new(load))
	}
	return &m.load.Load().Meter
}

// sinceRegionReport returns the traffic since its last call. Only the raft worker calls it.
func (m *member) sinceRegionReport() (c traffic.Counts) {
	if l := m.load.Load(); l != nil {
		c = l.inRegionReports.Advance(l.Counts())
	}
	return c
}

// Served counts n requests of one kind that this store has served for a region. Only the caller
// can count them, because many requests may share a view or a write.
func (s *Store) Served(region uint64, q traffic.Query, n int) {
	if m := s.router.find(region); m != nil {
		m.meter().Served(q, n)
	}
}

// countWrite counts applied writes. The store's total leaves out those of followers, so that the
// totals of all stores count each write once.
func (s *Store) countWrite(m *member, keys, bytes uint64) {
	m.meter().Applied(keys, bytes)
	if m.published.View().Role == raft.Leader {
		s.writtenBytes.Add(bytes)
	}
}

// TrafficBytes returns the bytes that the store has read for requests, and written as a leader.
func (s *Store) TrafficBytes() (read, written uint64) {
	return s.viewHooks.readBytes.Load(), s.writtenBytes.Load()
}

// TakeTraffic returns the regions that had traffic since its last call. It wakes none. Calls must
// not overlap.
func (s *Store) TakeTraffic() (regions []*figurespb.Region) {
	for m := range s.router.all() {
		if l := m.load.Load(); l != nil {
			if r := l.taken.Advance(l.Counts(), m.region, m.published.View().Role == raft.Leader); r != nil {
				regions = append(regions, r)
			}
		}
	}
	return regions
}

// sampleWrite offers the key of one operation to the region's sample.
func (s *Store) sampleWrite(m *member, ops []engine.Op) {
	if s.config.LoadSplitWrites == 0 {
		return
	}
	if i, sampled := m.meter().NextWrite(len(ops)); sampled {
		m.meter().SampleWrite(s.splitter.Boundary(ops[i].CF, ops[i].Key))
	}
}

// checkLoad ends a window of samples, and queues splits of the busy regions that this store leads.
func (s *Store) checkLoad(window time.Duration) {
	least := func(perSecond int) uint64 {
		if perSecond == 0 {
			return math.MaxUint64
		}
		return uint64(float64(perSecond) * window.Seconds())
	}
	used := func(yield func(*member) bool) {
		for m := range s.router.all() {
			if m.load.Load() != nil && !yield(m) {
				return
			}
		}
	}
	for _, m := range slices.SortedFunc(used, byRegion) {
		reads, writes := m.meter().EndWindow(least(s.config.LoadSplitReads), least(s.config.LoadSplitWrites))
		view := m.published.View()
		if view.Role != raft.Leader {
			continue
		}
		if key := traffic.SplitKey(view.Region, reads); key != nil {
			s.splitter.Offer(view.Region, key, "load")
		} else if key := traffic.SplitKey(view.Region, writes); key != nil && traffic.Lasts(key, writes) {
			s.splitter.Offer(view.Region, key, "write load")
		}
	}
}
