package extpb

import "slices"

// Reach is what a store's heartbeat says about the stores with which it exchanges pings. Each list
// has their ids in ascending order, and all are empty in a healthy cluster.
type Reach struct {
	OneWay  []uint64 // their messages arrive, but they do not receive those of this store
	Unheard []uint64 // nothing arrives from them

	// WithoutScheduler are the stores that say that they cannot reach the scheduler.
	WithoutScheduler []uint64
}

// Equal reports whether two reports name the same stores.
func (r Reach) Equal(o Reach) bool {
	return slices.Equal(r.OneWay, o.OneWay) && slices.Equal(r.Unheard, o.Unheard) &&
		slices.Equal(r.WithoutScheduler, o.WithoutScheduler)
}

// AddReach adds the lists of r that are not empty.
func (f *StoreStatsFields) AddReach(r Reach) {
	if len(r.OneWay) > 0 {
		f.AddOneWayStores(r.OneWay)
	}
	if len(r.Unheard) > 0 {
		f.AddUnheardStores(r.Unheard)
	}
	if len(r.WithoutScheduler) > 0 {
		f.AddStoresWithoutScheduler(r.WithoutScheduler)
	}
}

// Reach returns what a store has reported about the others.
func (f *StoreStatsFields) Reach() Reach {
	return Reach{
		OneWay:           f.OneWayStores().All(),
		Unheard:          f.UnheardStores().All(),
		WithoutScheduler: f.StoresWithoutScheduler().All(),
	}
}
