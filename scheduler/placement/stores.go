package placement

import (
	"strings"

	"github.com/flotillakv/flotilla/internal/fitness"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/replica"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// forecastStore is what a Forecast knows of one store. A decision asks about every store several
// times, so the answers are computed once.
type forecastStore struct {
	*cluster.Store               // nil if the store is not known
	now, change    cluster.Tally // change is what the running operators add
	unavailable    string
	weakness       fitness.Weakness
	location       []string // its values of replication.location-labels, in lower case
	place          string   // at replication.isolation-level; empty without one, or if a label is missing
	zoneRank       int      // in replication.leader-zones
}

// of returns the entry of a store.
func (f *Forecast) of(id uint64) *forecastStore {
	if s := f.stores[id]; s != nil {
		return s
	}
	s := &forecastStore{Store: f.View.Store(id), now: f.Tally(id)}
	s.weakness = replica.Weakness(f.Now, s.Store)
	s.unavailable = f.unavailable(s.Store)
	for _, key := range f.Settings.Replication.LocationLabels {
		if s.Store != nil {
			s.location = append(s.location, strings.ToLower(s.Label(key)))
		}
	}

	replication := &f.Settings.Replication
	s.place = replica.Place(s.Store, replication.IsolationLabels())
	s.zoneRank = len(replication.LeaderZones)
	if s.Store != nil && f.PrefersZones() {
		s.zoneRank = replication.ZoneRank(s.Label(settings.ZoneLabel))
	}

	f.stores[id] = s
	return s
}

// all returns the entries of the stores that are not removed, in the order of their ids.
func (f *Forecast) all() []*forecastStore {
	if f.present == nil {
		for _, s := range f.Stores {
			if !s.Removed() {
				f.present = append(f.present, f.of(s.Meta.Id))
			}
		}
	}
	return f.present
}

// Store returns a store, nil if it is unknown.
func (f *Forecast) Store(id uint64) *cluster.Store { return f.of(id).Store }

// free returns the part of the store's disk that will be free, after it has received more bytes.
func (s *forecastStore) free(more int64) float64 {
	if s.Stats.GetCapacity() == 0 {
		return 0
	}
	return (float64(s.Stats.Available) - float64(s.change.Bytes+more)) / float64(s.Stats.Capacity)
}
