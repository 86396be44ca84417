package server

import (
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// zoneRank implements member.RosterOptions.ZoneRank. The leadership does not move to a zone before the
// leaders of regions may: the next leader would not know that the zone has just failed.
func (s *Server) zoneRank(zone string) int {
	t := s.term.Load()
	if t == nil {
		return 0
	}

	replication := t.coordinator.Settings().Replication
	rank, last := replication.ZoneRank(zone), len(replication.LeaderZones)
	if rank < last && !strings.EqualFold(zone, s.config.Zone) && t.coordinator.ZoneFailed(zone) {
		return last
	}
	return rank
}

// checkZoneChange rejects an isolation level that is not a location label. Turning it off is always
// allowed.
func checkZoneChange(before, after settings.Replication) error {
	newLevel := after.IsolationLevel != "" && after.IsolationLevel != before.IsolationLevel

	bad := complaint.List{Of: "scheduler"}
	if newLevel || !slices.Equal(after.LocationLabels, before.LocationLabels) {
		after.CheckIsolation(&bad)
	}
	if bad.Len() > 0 {
		return &settings.Invalid{Why: bad.Err().Error()}
	}
	return nil
}
