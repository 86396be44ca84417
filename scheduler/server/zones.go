package server

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/internal/feature"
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

// checkZoneChange rejects an isolation level that is not a location label, and settings that a member
// of an earlier release would ignore when it leads. Turning them off is always allowed.
func (s *Server) checkZoneChange(ctx context.Context, before, after settings.Replication) error {
	newLevel := after.IsolationLevel != "" && after.IsolationLevel != before.IsolationLevel
	newZones := len(after.LeaderZones) > 0 && !slices.Equal(after.LeaderZones, before.LeaderZones)

	bad := complaint.List{Of: "scheduler"}
	if newLevel || !slices.Equal(after.LocationLabels, before.LocationLabels) {
		after.CheckIsolation(&bad)
	}
	if bad.Len() > 0 {
		return &settings.Invalid{Why: bad.Err().Error()}
	}

	if !newLevel && !newZones {
		return nil
	}
	if name := s.olderMember(ctx, feature.ZoneSettings.Level()); name != "" {
		return &settings.Invalid{Why: fmt.Sprintf("scheduler %s runs an earlier release, which would ignore "+
			"replication.leader-zones and replication.isolation-level: upgrade it first", name)}
	}
	return nil
}
