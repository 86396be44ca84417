package load

import (
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/proto/storefacts"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// window is the number of periods whose median is a rate. One burst, or a period that covers only the
// beginning of a load, does not change it.
const window = 3

// orphanFor is how long a track waits for the region's new leader to report it.
const orphanFor = 30 * time.Second

// samples holds the rates of the newest periods, oldest first.
type samples []Rates

func (s samples) with(r Rates) samples { return append(s[max(0, len(s)+1-window):], r) }

func (s samples) rates() (r Rates) {
	switch len(s) {
	case 0:
		return r
	case window:
		for d := range Dims {
			a, b, c := s[0][d], s[1][d], s[2][d]
			r[d] = max(min(a, b), min(max(a, b), c))
		}
		return r
	}
	return s[len(s)-1]
}

// track follows one busy region.
type track struct {
	region, version uint64
	store           uint64 // which reported it last as its leader
	reported        time.Time
	samples         samples
}

// reporter is what one store has reported.
type reporter struct {
	tracks []*track // may include tracks that another store has taken over since
	open   period
	rest   samples // the traffic of its regions that are not busy
}

// Tracker follows the busy regions. The zero value is ready. It is not safe for concurrent use.
type Tracker struct {
	regions map[uint64]*track
	stores  map[uint64]*reporter
}

// Report records a store's heartbeat.
func (t *Tracker) Report(v *cluster.View, stats *pdpb.StoreStats) {
	interval := storefacts.Of(*extpb.StoreStats(stats)).Interval
	if interval <= 0 {
		return // it counts nothing, or comes from an older release
	}
	if t.regions == nil {
		t.regions, t.stores = make(map[uint64]*track), make(map[uint64]*reporter)
	}
	store := t.stores[stats.StoreId]
	if store == nil {
		store = new(reporter)
		t.stores[stats.StoreId] = store
	}
	if store.open.add(stats, interval); store.open.length >= minPeriod {
		t.close(v, stats.StoreId, store)
	}
}

// close turns a store's open period into samples.
func (t *Tracker) close(v *cluster.View, id uint64, store *reporter) {
	p := store.open
	store.open = period{}
	store.tracks = slices.DeleteFunc(store.tracks, func(k *track) bool { return k.store != id })
	rest := p.perSecond(p.total)
	for _, region := range p.order {
		r, rates := v.Region(region), p.perSecond(p.regions[region])
		if r == nil || !rates.busy() {
			continue
		}
		rest = rest.plus(rates, -1)
		if r.LeadsOn(id) {
			t.sample(store, r, rates, v.Now)
		}
	}
	for d := range Dims {
		rest[d] = max(rest[d], 0)
	}
	store.rest = store.rest.with(rest)
	store.tracks = slices.DeleteFunc(store.tracks, func(k *track) bool { return t.cool(v, k) })
}

func (t *Tracker) sample(store *reporter, r *cluster.Region, rates Rates, now time.Time) {
	k, version := t.regions[r.ID()], r.Meta.RegionEpoch.Version
	if k == nil {
		k = &track{region: r.ID()}
		t.regions[r.ID()] = k
	}
	if k.version != version { // the rates of another range
		k.version, k.samples = version, nil
	}
	arrived := k.store != r.Leader.StoreId
	if arrived {
		k.store = r.Leader.StoreId
		store.tracks = append(store.tracks, k)
	}
	if !arrived || len(k.samples) == 0 { // a new leader has seen only a part of the period
		k.samples = k.samples.with(rates)
	}
	k.reported = now
}

// cool updates a track that its store's newest period did not list, and reports whether it ends.
func (t *Tracker) cool(v *cluster.View, k *track) (ended bool) {
	switch r := v.Region(k.region); {
	case k.reported.Equal(v.Now):
	case r == nil:
		ended = true
	case r.LeadsOn(k.store):
		k.samples = k.samples.with(Rates{})
		ended = !k.samples.rates().busy()
	default: // its new leader may take it over
		ended = v.Now.Sub(k.reported) > orphanFor
	}
	if ended {
		delete(t.regions, k.region)
	}
	return ended
}
