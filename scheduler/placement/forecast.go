package placement

import (
	"time"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/replica"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// Room returns why the limits of a store allow no further operator now, or "" if they allow one.
type Room interface {
	NoAdd(store uint64) string
	NoRemove(store uint64) string
}

// Forecast is a view, and what will have changed in it when the running operators have ended. It is
// not safe for concurrent use.
type Forecast struct {
	*cluster.View
	Settings *settings.Settings
	Room     Room
	Plan     Plan

	// OnProbation has the stores that have failed lately, each with the time at which it may get
	// leaders again. It is a result of Probation.Observe.
	OnProbation map[uint64]time.Time

	going   map[uint64]cluster.Placement // by region
	stores  map[uint64]*forecastStore    // those that were asked about
	present []*forecastStore
	links   replica.Links
	touched []uint64
	typical int64 // the size that is assumed for a region without one
}

// NewForecast returns a forecast without operators.
func NewForecast(v *cluster.View, s *settings.Settings, room Room) *Forecast {
	total := v.Total()
	return &Forecast{
		View: v, Settings: s, Room: room, going: make(map[uint64]cluster.Placement), stores: make(map[uint64]*forecastStore),
		links:   replica.LinksOf(v.Now, v.Stores),
		typical: total.Bytes / int64(max(1, total.Regions-total.Unsized)),
	}
}

// Expect counts an operator that takes a region to a place.
func (f *Forecast) Expect(r *cluster.Region, to cluster.Placement) {
	f.count(r, f.Placed(r), -1)
	f.count(r, to, 1)
	f.going[r.ID()] = to
}

func (f *Forecast) count(r *cluster.Region, at cluster.Placement, by int) {
	for _, store := range at.Stores {
		f.of(store).change.Add(r, store == at.Leader, by)
	}
	f.touched = append(f.touched, at.Stores...)
}

// Touched lists the stores for which Expect may have changed the forecast, with repetitions. Later
// calls of Expect add to the end of the list.
func (f *Forecast) Touched() []uint64 { return f.touched }

// Held reports whether an operator holds a region.
func (f *Forecast) Held(region uint64) bool {
	_, held := f.going[region]
	return held
}

// Placed returns where a region will be.
func (f *Forecast) Placed(r *cluster.Region) cluster.Placement {
	if to, held := f.going[r.ID()]; held {
		return to
	}
	return r.Placement()
}

// ExpectedLeaders returns how many regions a store will lead.
func (f *Forecast) ExpectedLeaders(store uint64) int {
	s := f.of(store)
	return s.now.Leaders + s.change.Leaders
}

// ExpectedTiny returns how many replicas of tiny regions a store will hold.
func (f *Forecast) ExpectedTiny(store uint64) int {
	s := f.of(store)
	return s.now.Tiny + s.change.Tiny
}

// ExpectedBytes returns the weight of the replicas that a store will hold.
func (f *Forecast) ExpectedBytes(store uint64) int64 { return f.expectedBytes(f.of(store)) }

func (f *Forecast) expectedBytes(s *forecastStore) int64 { return f.Weigh(s.now) + f.Weigh(s.change) }

// ReplicaCost is about the memory of an idle replica. It makes empty regions count.
const ReplicaCost = 8 << 10

// Weigh returns the bytes of replicas for balancing.
func (f *Forecast) Weigh(t cluster.Tally) int64 {
	return t.Bytes + int64(t.Unsized)*f.typical + int64(t.Regions)*ReplicaCost
}

// Weight returns the bytes of one replica of a region for balancing.
func (f *Forecast) Weight(r *cluster.Region) int64 {
	var t cluster.Tally
	t.Add(r, false, 1)
	return f.Weigh(t)
}

// Free returns the part of a store's disk that will be free, after it has received more bytes.
func (f *Forecast) Free(s *cluster.Store, more int64) float64 { return f.of(s.Meta.Id).free(more) }
