package placement

import (
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// NotFit means that a store cannot take a replica.
type NotFit struct {
	Store uint64
	Why   string
}

func (e *NotFit) Error() string { return fmt.Sprintf("store %d %s", e.Store, e.Why) }

// fullPercent is the part of its disk that a store must keep free.
const fullPercent = 5

// Fit returns an error if a store cannot take a replica of a region.
func Fit(v *cluster.View, r *cluster.Region, store uint64) error {
	not := func(format string, args ...any) error {
		return &NotFit{Store: store, Why: fmt.Sprintf(format, args...)}
	}
	s := v.Store(store)
	switch {
	case s == nil:
		return &cluster.StoreNotFound{Store: store}
	case s.Health(v.Now) != cluster.Up:
		return not("is %s", s.Health(v.Now))
	case s.Leaving():
		return not("is being removed")
	case r.Peer(store) != nil:
		return not("holds a replica of region %d already", r.ID())
	case s.Stats == nil:
		return not("has not sent a heartbeat yet")
	case slices.Contains(s.Stats.DamagedRegionsId, r.ID()):
		return not("has a quarantined replica of region %d", r.ID())
	case s.Stats.IsBusy:
		return not("is busy")
	case s.Stats.IsStopping:
		return not("is stopping")
	case full(s, r):
		return not("is full: %d of %d bytes are free", s.Stats.Available, s.Stats.Capacity)
	}
	return nil
}

// full reports whether a store lacks space for the replica and a reserve. As in PD, a
// store that reports no capacity is full.
func full(s *cluster.Store, r *cluster.Region) bool {
	return s.Stats.Available < s.Stats.Capacity/100*fullPercent+r.ApproximateSize || s.Stats.Capacity == 0
}

// lowPercent is the part of its disk below which a store is low on space.
const lowPercent = 20

// low reports whether a store should get a replica only when the others are low as well.
func low(s *cluster.Store) bool { return s.Stats.Available < s.Stats.Capacity/100*lowPercent }

// Best returns the store for a new replica of a region, or 0 if there is none. Among the stores
// that fit and are not excluded, it prefers one that is not low on space, and then the one with
// the fewest replicas. more returns a store's incoming replicas, which count too.
func Best(v *cluster.View, r *cluster.Region, more func(store uint64) int, excluded ...uint64) uint64 {
	var best *cluster.Store
	least := 0
	for _, s := range v.Stores {
		id := s.Meta.Id
		if slices.Contains(excluded, id) || Fit(v, r, id) != nil {
			continue
		}
		n := v.Tally(id).Regions + more(id)
		if best == nil || low(best) && !low(s) || low(best) == low(s) && n < least {
			best, least = s, n
		}
	}
	if best == nil {
		return 0
	}
	return best.Meta.Id
}
