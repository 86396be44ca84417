package schedulers

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/verdict"
)

// zonePreference is the part of balanceLeader that moves leaders up in replication.leader-zones. No
// balancing moves them down, so it needs neither a tolerance nor a memory of earlier moves.
type zonePreference struct{ sampler }

func (z *zonePreference) propose(s *State, why *verdict.List) *Proposal {
	if !s.PrefersZones() {
		return nil
	}

	zones := s.Settings.Replication.LeaderZones
	best := len(zones)
	for _, store := range s.Stores {
		if id := store.Meta.Id; s.ZoneRank(id) < best && s.CannotAttract(id) == "" {
			best = s.ZoneRank(id)
		}
	}
	if best == len(zones) {
		why.Add(0, 0, "no zone of replication.leader-zones has a store that can take leaders now")
		return nil
	}
	why.Add(0, 0, "leaders go to zone %s, the first of replication.leader-zones that can take them", zones[best])

	sources, _ := s.rank(func(store *cluster.Store) (float64, bool) {
		id := store.Meta.Id
		return float64(s.ExpectedLeaders(id)), s.ZoneRank(id) > best && s.ExpectedLeaders(id) > 0
	})
	slices.Reverse(sources)
	return z.search(s.Now, sources, "leads regions outside that zone", why, func(from scored) (*Proposal, bool) {
		return z.takeFrom(s, from.id, why), false
	})
}

// takeFrom proposes to transfer one of a store's leaders to a better zone.
func (z *zonePreference) takeFrom(s *State, store uint64, why *verdict.List) *Proposal {
	explained := 0
	stays := func(r *cluster.Region) bool {
		to := s.PreferredLeader(r)
		if to == 0 || s.mayBeDead(to) {
			return true
		}

		text := s.leaderFixed(r)
		if text != "" && explained < sampleSize {
			why.Add(r.ID(), 0, "region %d %s", r.ID(), text)
			explained++
		}
		return text != ""
	}

	for r := range sample(&z.leaders, store, s.Leaders, stays) {
		if stays(r) {
			continue
		}

		to := s.PreferredLeader(r)
		reason := fmt.Sprintf("replication.leader-zones prefers zone %s to that of store %d",
			s.Store(to).Label(settings.ZoneLabel), store)
		return &Proposal{Name: "prefer-leader-zone", Region: r, Goal: transfer(r, to), Why: reason}
	}
	return nil
}

// outranked filters the stores from which zonePreference would take a region's leader away again, and
// those on probation.
func (s *State) outranked(r *cluster.Region, store uint64) string {
	best := cmp.Or(s.PreferredLeader(r), r.Leader.GetStoreId())
	if s.LeaderRank(r, store) <= s.LeaderRank(r, best) {
		return ""
	}
	return cmp.Or(s.CannotAttract(store), "is in a zone that replication.leader-zones prefers less")
}
