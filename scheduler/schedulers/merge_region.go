package schedulers

import (
	"fmt"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/verdict"
)

// mergeScan is how many regions one turn looks at.
const mergeScan = 256

// mergeRegion merges small regions into their neighbours, in the order of their keys.
type mergeRegion struct{ at []byte }

func (*mergeRegion) Name() string { return settings.MergeRegion }

func (*mergeRegion) Limit(c *settings.Schedule) (uint64, string) {
	return c.MergeScheduleLimit, "schedule.merge-schedule-limit"
}

func (m *mergeRegion) Propose(s *State, why *verdict.List) *Proposal {
	c := &s.Settings.Schedule
	why.Add(0, 0, "regions of at most %d MiB and %d keys merge, %s after their last split", c.MaxMergeRegionSize, c.MaxMergeRegionKeys, c.SplitMergeInterval)
	regions := s.Scan(m.at, nil, mergeScan)
	m.at = nil
	for _, r := range regions {
		m.at = r.Meta.EndKey
		if r.ApproximateSize > c.MaxMergeRegionSize<<20 || r.ApproximateKeys > c.MaxMergeRegionKeys || c.MaxMergeRegionSize == 0 || c.MaxMergeRegionKeys == 0 {
			continue
		}
		if text := unmergeable(s, r); text != "" {
			why.Add(r.ID(), 0, "region %d does not merge, because it %s", r.ID(), text)
			continue
		}
		if into := partner(s, r, why); into != nil {
			p := &Proposal{Name: "merge-region", Region: r, Into: into, Why: "it was empty and idle"}
			if !r.Empty() {
				p.Why = fmt.Sprintf("it held only %s, and was idle", size(float64(r.ApproximateSize)))
			}
			return p
		}
	}
	return nil
}

// unmergeable filters the regions that take no part in a merge.
func unmergeable(s *State, r *cluster.Region) string {
	switch _, busy := s.Loads.Region(r.ID()); {
	case s.Now.Sub(r.Cut) < s.Settings.Schedule.SplitMergeInterval.Std():
		return "was split, or the scheduler's leader changed, within schedule.split-merge-interval"
	case s.Moves.scattered(r):
		return "was scattered within schedule.region-rest-time"
	case r.ApproximateSize == 0:
		return "has not reported its size"
	case busy:
		return "is in use, and may have been split for its traffic"
	}
	return s.replicasFixed(r)
}

// partner returns the smaller of the neighbours that a region can merge into, or nil.
func partner(s *State, r *cluster.Region, why *verdict.List) (best *cluster.Region) {
	for _, into := range s.Neighbours(r) {
		if err := operator.KeptApart(s.View, r, into); err != nil {
			why.Add(r.ID(), 0, "%v", err)
		} else if text := refusesMerge(s, r, into); text != "" {
			why.Add(r.ID(), 0, "region %d does not merge into region %d, which %s", r.ID(), into.ID(), text)
		} else if best == nil || into.ApproximateSize < best.ApproximateSize {
			best = into
		}
	}
	return best
}

// refusesMerge filters the neighbours of a region.
func refusesMerge(s *State, r, into *cluster.Region) string {
	if text := unmergeable(s, into); text != "" {
		return text
	}
	if s.Isolation(into.Placement().Stores) < s.Isolation(r.Placement().Stores) {
		return "is spread less well over the labels"
	}
	if err := s.KeepsIsolated(r, into.Placement().Stores); err != nil {
		return fmt.Sprintf("is out of reach: %v", err)
	}
	if to := into.Leader.StoreId; s.ZoneRank(to) > s.ZoneRank(r.Leader.StoreId) && !s.Settings.Grants(to) {
		return "is led from a zone that replication.leader-zones prefers less"
	}
	for _, p := range into.Meta.Peers {
		facts := s.Store(p.StoreId).Facts()
		switch {
		case facts.SplitBytes == 0:
			return fmt.Sprintf("is on store %d, which has not reported the size at which it splits", p.StoreId)
		case r.ApproximateSize+into.ApproximateSize > facts.SplitBytes || r.ApproximateKeys+into.ApproximateKeys > facts.SplitKeys:
			return "would become larger than the parts of a split"
		case r.Peer(p.StoreId) != nil:
		case s.Moves.replicaLeft(r, p.StoreId):
			return fmt.Sprintf("is on store %d, which %s", p.StoreId, replicaReturns)
		case s.Room.NoAdd(p.StoreId) != "":
			return fmt.Sprintf("is on store %d, which %s", p.StoreId, s.Room.NoAdd(p.StoreId))
		default:
			if err := s.Fit(r, p.StoreId); err != nil {
				return fmt.Sprintf("is out of reach: %v", err)
			}
		}
	}
	return ""
}
