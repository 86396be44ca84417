package cluster

import (
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/extpb"
)

// contradictsFor is how long a store's own heartbeat disproves another store's report that it cannot
// reach the scheduler. That report may have been on its way while the link recovered.
const contradictsFor = 3 * time.Second

// CutOffFrom reports whether one of two stores has reported that it cannot exchange messages with
// the other. It is false if one of them is nil.
func (s *Store) CutOffFrom(other *Store) bool {
	return s != nil && other != nil &&
		(slices.Contains(s.Unreachable, other.Meta.Id) || slices.Contains(other.Unreachable, s.Meta.Id))
}

// LacksScheduler reports whether the store runs and cannot reach the scheduler, as other stores say.
func (s *Store) LacksScheduler(now time.Time) bool {
	return !s.withoutScheduler.IsZero() && now.Sub(s.withoutScheduler) <= DisconnectedAfter
}

// CutOff reports whether a store cannot exchange messages with that of a region's leader.
func (v *View) CutOff(r *Region, store uint64) bool {
	return v.Store(store).CutOffFrom(v.Store(r.Leader.GetStoreId()))
}

// recordReach records what the heartbeat of s says about other stores.
// REQUIRES: c.mu, and s is not published yet.
func (c *Cluster) recordReach(s *Store) {
	reach := extpb.StoreStats(s.Stats).Reach()
	unknown := func(id uint64) bool { return id == s.Meta.Id || c.stores.get(id) == nil }

	ids := slices.DeleteFunc(slices.Concat(reach.OneWay, reach.Unheard), unknown)
	slices.Sort(ids)
	s.Unreachable = slices.Compact(ids)

	for _, id := range slices.DeleteFunc(reach.WithoutScheduler, unknown) {
		other := *c.stores.get(id)
		if s.Seen.Sub(other.Seen) > contradictsFor && !other.withoutScheduler.Equal(s.Seen) {
			other.withoutScheduler = s.Seen
			c.putStore(&other)
		}
	}
}
