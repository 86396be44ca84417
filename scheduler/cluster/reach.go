package cluster

import (
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// contradictsFor is how long a store's own heartbeat disproves another store's report that it cannot
// reach the scheduler. That report may have been on its way while the link recovered.
const contradictsFor = 3 * time.Second

// reportsWithin is the time within which the stores that notice one fault, or its end, all report it.
const reportsWithin = 2 * time.Second

// LinksChanging reports whether a store of a region has just reported a change of its links, so
// that the reports of the others may still be missing.
func (v *View) LinksChanging(r *Region) bool {
	for _, p := range r.Meta.Peers {
		if s := v.Store(p.StoreId); s != nil && v.Now.Sub(s.reachChanged) < reportsWithin {
			return true
		}
	}
	return false
}

// LacksScheduler reports whether the store runs and cannot reach the scheduler, as other stores say.
func (s *Store) LacksScheduler(now time.Time) bool {
	return !s.withoutScheduler.IsZero() && now.Sub(s.withoutScheduler) <= DisconnectedAfter
}

// CutOff reports whether a broken link separates a store from that of a region's leader. It is false
// if one of the two is down.
func (v *View) CutOff(r *Region, store uint64) bool {
	s, leader := v.Store(store), v.Store(r.Leader.GetStoreId())
	if s == nil || leader == nil {
		return false
	}

	reported := slices.Contains(s.Unreachable, leader.Meta.Id) || slices.Contains(leader.Unreachable, store)
	return reported && s.Answers(v.Now) && leader.Answers(v.Now)
}

// recordReach records what the heartbeat of s says about other stores.
// REQUIRES: c.mu, and s is not published yet.
func (c *Cluster) recordReach(s *Store) {
	reach := extpb.StoreStats(s.Stats).Reach()
	unknown := func(id uint64) bool { return id == s.Meta.Id || c.stores.get(id) == nil }

	ids := slices.DeleteFunc(slices.Concat(reach.OneWay, reach.Unheard), unknown)
	slices.Sort(ids)
	s.Unreachable = slices.Compact(ids)
	s.reachChanged = s.Seen
	if was := c.stores.get(s.Meta.Id); slices.Equal(s.Unreachable, was.Unreachable) {
		s.reachChanged = was.reachChanged
	}

	for _, id := range slices.DeleteFunc(reach.WithoutScheduler, unknown) {
		other := *c.stores.get(id)
		if s.Seen.Sub(other.Seen) > contradictsFor && !other.withoutScheduler.Equal(s.Seen) {
			other.withoutScheduler = s.Seen
			c.putStore(&other)
		}
	}
}
