package coordinator

import (
	"fmt"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// noteFailures puts the stores that are unfit now on probation.
func (c *Coordinator) noteFailures() {
	if len(c.Settings().Replication.LeaderZones) == 0 {
		return
	}

	ends := c.o.Probation.Observe(c.o.Cluster.View())
	c.mu.Lock()
	defer c.mu.Unlock()
	c.onProbation = ends
}

// ZoneFailed reports whether a zone has stores, and none of them may attract leaders now.
func (c *Coordinator) ZoneFailed(zone string) (failed bool) {
	f := c.snapshot(c.o.Cluster.View())
	for _, s := range f.Stores {
		if s.Removed() || !strings.EqualFold(s.Label(settings.ZoneLabel), zone) {
			continue
		}
		if f.CannotAttract(s.Meta.Id) == "" {
			return false
		}
		failed = true
	}
	return failed
}

// afterTransfer says what becomes of a leader that a user transfers out of the preferred zone.
func (c *Coordinator) afterTransfer(v *cluster.View, r *cluster.Region, to uint64) string {
	f := c.snapshot(v)
	better := func(id uint64) bool { return f.ZoneRank(id) < f.ZoneRank(to) }
	if f.Settings.Grants(to) || !slices.ContainsFunc(r.Placement().Stores, better) {
		return ""
	}
	return fmt.Sprintf("replication.leader-zones prefers another zone: the leader moves there after %v (%s)",
		f.Settings.Schedule.RegionRestTime, "schedule.region-rest-time")
}

// afterMove says what becomes of a region whose last replica a user moves out of a preferred zone.
func afterMove(f *placement.Forecast, r *cluster.Region, voters []uint64) string {
	if !f.Settings.Schedule.EnableReplicaChecker {
		return ""
	}

	for _, id := range f.MissingZoneStores(voters) {
		if r.Peer(id) != nil {
			return fmt.Sprintf("that leaves no replica in zone %s, which replication.leader-zones prefers: "+
				"the scheduler then moves one back if it can", f.Store(id).Label(settings.ZoneLabel))
		}
	}
	return ""
}

// ExplainLeaderZone says why a region is not led from each zone that is preferred to its leader's.
func (c *Coordinator) ExplainLeaderZone(v *cluster.View, r *cluster.Region) (texts []string) {
	f := c.snapshot(v)
	if !f.PrefersZones() || r.Leader == nil {
		return nil
	}

	zones, own := f.Settings.Replication.LeaderZones, f.ZoneRank(r.Leader.StoreId)
	if own == 0 {
		return []string{fmt.Sprintf("its leader is in zone %s, the first of replication.leader-zones", zones[0])}
	}

	for rank, zone := range zones[:own] {
		var reasons []string
		for _, p := range r.Meta.Peers {
			if f.ZoneRank(p.StoreId) == rank {
				reasons = append(reasons, whyNotLeader(f, r, p.StoreId))
			}
		}
		if len(reasons) == 0 {
			reasons = []string{"the region has no replica there"}
		}
		texts = append(texts, "replication.leader-zones prefers zone "+zone+", but "+strings.Join(reasons, ", and "))
	}
	return texts
}

func whyNotLeader(f *placement.Forecast, r *cluster.Region, store uint64) string {
	if err := f.FitToLead(r, store); err != nil {
		return err.Error()
	}

	switch text := f.CannotAttract(store); {
	case text != "":
		return fmt.Sprintf("store %d %s", store, text)
	case f.BlocksMerge(r, store):
		return fmt.Sprintf("store %d has a quarantined replica of a neighbour", store)
	case f.Settings.Grants(r.Leader.StoreId):
		return fmt.Sprintf("store %d is granted its leaders", r.Leader.StoreId)
	}
	return fmt.Sprintf("%s has not moved the leader to store %d yet", settings.BalanceLeader, store)
}
