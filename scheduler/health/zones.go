package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/replica"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// zoneAdvice checks replication.leader-zones and replication.isolation-level against the stores'
// labels. Stores that are down count, because they are reported on their own.
func (j *judgment) zoneAdvice() (list []Advice) {
	if !j.state.Bootstrapped {
		return nil
	}

	unknown := slices.DeleteFunc(slices.Clone(j.state.LeaderZones), func(zone string) bool {
		return slices.ContainsFunc(j.state.Stores, func(s *cluster.Store) bool {
			return !s.Removed() && strings.EqualFold(s.Label(settings.ZoneLabel), zone)
		})
	})
	if len(unknown) > 0 {
		list = append(list, Advice{Kind: LeaderZoneUnknown, Text: fmt.Sprintf(
			"replication.leader-zones names %s, but no store has such a label zone: correct the setting or the labels",
			strings.Join(unknown, " and "))})
	}

	labels := j.state.IsolationLabels
	if n := j.places(j.locations.stores); len(labels) > 0 && n < j.state.Replicas {
		level := labels[len(labels)-1]
		list = append(list, Advice{Kind: IsolationUnmet, Text: fmt.Sprintf(
			"replication.isolation-level allows one replica in each %s, but the stores that stay are in %s for %s, "+
				"so some replicas cannot be added or replaced",
			level, count(n, level), count(j.state.Replicas, "replica"))})
	}
	return list
}

// lacksPlaces reports whether replication.isolation-level leaves too few of the stores that are up.
func (j *judgment) lacksPlaces() bool {
	if len(j.state.IsolationLabels) == 0 {
		return false
	}

	down := func(s *cluster.Store) bool { return j.stores[s.Meta.Id].Down() }
	return j.places(slices.DeleteFunc(slices.Clone(j.locations.stores), down)) < j.state.Replicas
}

// places counts the replicas of one region that replication.isolation-level allows on some stores.
func (j *judgment) places(stores []*cluster.Store) int {
	seen := make(map[string]bool)
	for _, s := range stores {
		if place := replica.Place(s, j.state.IsolationLabels); place != "" {
			seen[place] = true
		}
	}
	return len(seen)
}
