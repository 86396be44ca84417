package load

import "github.com/flotillakv/flotilla/scheduler/cluster"

// Region is the traffic of a busy region.
type Region struct {
	ID    uint64
	Rates Rates

	// Steady means that the region has been busy for long enough to act on it.
	Steady bool
}

// Loads is the traffic of stores and busy regions at one moment. The zero value is an idle cluster.
type Loads struct {
	Mean Rates // of the stores that are measured and stay

	regions  map[uint64]Region
	stores   map[uint64]Rates
	measured map[uint64]bool
	down     map[uint64]bool     // stores that do not answer; they bear no part of their regions' traffic
	on       map[uint64][]uint64 // the ids of the busy regions, by the stores of their replicas
}

// Loads adds up the traffic by store. placed returns where a region is, or is going.
func (t *Tracker) Loads(v *cluster.View, placed func(*cluster.Region) cluster.Placement) *Loads {
	l := &Loads{regions: make(map[uint64]Region), stores: make(map[uint64]Rates), measured: make(map[uint64]bool), on: make(map[uint64][]uint64)}
	l.down = make(map[uint64]bool)
	for _, s := range v.Stores {
		l.down[s.Meta.Id] = !s.Answers(v.Now)
	}
	for _, s := range v.Stores {
		store := t.stores[s.Meta.Id]
		if store == nil || len(store.rest) == 0 || l.down[s.Meta.Id] {
			continue
		}
		l.measured[s.Meta.Id] = true
		l.stores[s.Meta.Id] = l.stores[s.Meta.Id].plus(store.rest.rates(), 1)
		for _, k := range store.tracks {
			r := v.Region(k.region)
			if r == nil || k.store != s.Meta.Id {
				continue
			}
			steady := len(k.samples) == window && k.version == r.Meta.RegionEpoch.Version
			l.regions[k.region] = Region{k.region, k.samples.rates(), steady}
			at := placed(r)
			l.add(k.region, at, 1)
			for _, id := range at.Stores {
				l.on[id] = append(l.on[id], k.region)
			}
		}
	}
	l.Mean = l.meanOf(v, func(uint64) bool { return true })
	return l
}

func (l *Loads) meanOf(v *cluster.View, counts func(store uint64) bool) Rates {
	var sum Rates
	serving := 0.0
	for _, s := range v.Stores {
		if l.measured[s.Meta.Id] && !s.Leaving() && !s.Staged() && counts(s.Meta.Id) {
			sum, serving = sum.plus(l.stores[s.Meta.Id], 1), serving+1
		}
	}
	return Rates{}.plus(sum, 1/max(serving, 1))
}

// ExpectLeadersOn raises Mean to the mean of some stores, for the traffic that only leaders bear.
// Stores that are meant to have all leaders would otherwise look hot beside those that have none.
func (l *Loads) ExpectLeadersOn(v *cluster.View, stores func(id uint64) bool) {
	mean := l.meanOf(v, stores)
	for d := range Dims {
		if d.LeaderOnly() {
			l.Mean[d] = max(l.Mean[d], mean[d])
		}
	}
}

func (l *Loads) add(region uint64, at cluster.Placement, by float64) {
	r, busy := l.regions[region]
	if !busy {
		return
	}
	for _, store := range at.Stores {
		if !l.down[store] {
			l.stores[store] = l.stores[store].plus(r.Rates.Borne(store == at.Leader), by)
		}
	}
}

// Move counts a region at the place to which a new operator takes it.
func (l *Loads) Move(r *cluster.Region, to cluster.Placement) {
	l.add(r.ID(), r.Placement(), -1)
	l.add(r.ID(), to, 1)
}

// Store returns the traffic of a store.
func (l *Loads) Store(id uint64) Rates { return l.stores[id] }

// Busy returns the number of busy regions.
func (l *Loads) Busy() int { return len(l.regions) }

// Measured reports whether a store is up and has reported its traffic. Older releases do not.
func (l *Loads) Measured(store uint64) bool { return l.measured[store] }

// Region returns the traffic of a region, and reports whether the region is busy.
func (l *Loads) Region(id uint64) (r Region, busy bool) {
	r, busy = l.regions[id]
	return r, busy
}

// On returns the busy regions that had a replica on a store when l was made.
func (l *Loads) On(store uint64) []Region {
	regions := make([]Region, len(l.on[store]))
	for i, id := range l.on[store] {
		regions[i] = l.regions[id]
	}
	return regions
}
