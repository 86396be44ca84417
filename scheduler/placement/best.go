package placement

import (
	"cmp"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/verdict"
)

// LowSpace is the free part of its disk below which a store is low on space.
const LowSpace = 0.20

// Roomy is the free part of its disk that a store keeps when it takes replicas from a store with more
// room. The distance to LowSpace keeps it from giving them away again.
const Roomy = 0.25

// Alike is more than the free parts of two stores differ by when they share a disk.
const Alike = 0.01

// HasSpace reports whether a store has the space to take over bytes that need not move.
func (f *Forecast) HasSpace(bytes int64, from, to *cluster.Store) bool {
	return f.Free(to, bytes) >= min(Roomy, f.Free(from, 0)-Alike)
}

// Best returns the store for a new replica of a region beside replicas on others, or 0 if there is
// none now. Of the stores that fit it prefers, in this order, one that is far from the others, is named
// by a plan as the replacement, is not low on space, adds a zone that is preferred for leaders, has
// room in its limits, and has the fewest bytes.
// If the best store has no room, the region waits for it: a second move would cost more.
func (f *Forecast) Best(r *cluster.Region, others []uint64, why *verdict.List) (best uint64, waits bool) {
	var successor uint64
	beside := make([]*forecastStore, len(others))
	for i, id := range others {
		beside[i] = f.of(id)
	}
	for _, p := range r.Meta.Peers {
		if !slices.Contains(others, p.StoreId) {
			successor = cmp.Or(successor, f.Plan.Drains[p.StoreId])
		}
	}
	var least [6]int64
	for _, s := range f.all() {
		id, apart := s.Meta.Id, int64(0)
		for _, other := range beside {
			apart += distance(s, other)
		}
		if best != 0 && -apart > least[0] {
			continue
		}
		rank := [6]int64{
			-apart, one(id != successor), one(s.free(0) < LowSpace), -f.ZoneGain(id, others), 0, f.expectedBytes(s),
		}
		better := func() bool { return best == 0 || slices.Compare(rank[:], least[:]) < 0 }
		if !better() || s.unavailable != "" || slices.Contains(others, id) || f.Fit(r, id) != nil { // the cheap questions first
			continue
		}
		rank[4] = one(f.Room.NoAdd(id) != "")
		if better() && f.Isolated(id, others) == nil {
			best, least = id, rank
		}
	}
	if best == 0 {
		f.explainNone(r, others, why)
	} else if text := f.Room.NoAdd(best); text != "" {
		why.Add(r.ID(), best, "region %d waits for store %d, which %s", r.ID(), best, text)
		return 0, true
	}
	return best, false
}

func (f *Forecast) explainNone(r *cluster.Region, others []uint64, why *verdict.List) {
	if why == nil {
		return
	}
	tried := false
	for _, s := range f.Stores {
		if id := s.Meta.Id; !s.Removed() && r.Peer(id) == nil {
			err := cmp.Or(f.Fit(r, id), f.Isolated(id, others))
			why.Add(r.ID(), id, "region %d cannot get a replica: %v", r.ID(), err)
			if not, ok := err.(*NotFit); ok && not.Full {
				why.StoreFull = true
			}
			tried = true
		}
	}
	if !tried {
		why.Add(r.ID(), 0, "every store already holds a replica of region %d: add a store", r.ID())
	}
}

func one(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// NextLeader returns the store that should lead a region out of some stores, or 0 if none can:
// of the fit ones with the best LeaderRank, the one with the fewest leaders.
func (f *Forecast) NextLeader(r *cluster.Region, stores []uint64, why *verdict.List) (best uint64) {
	for _, id := range stores {
		if err := f.FitToLead(r, id); err != nil {
			why.Add(r.ID(), id, "region %d keeps its leader: %v", r.ID(), err)
		} else if best == 0 || f.compareLeaders(r, id, best) < 0 {
			best = id
		}
	}
	return best
}

func (f *Forecast) compareLeaders(r *cluster.Region, a, b uint64) int {
	return cmp.Or(f.LeaderRank(r, a)-f.LeaderRank(r, b), f.ExpectedLeaders(a)-f.ExpectedLeaders(b))
}

// Without returns a copy of stores that lacks one of them.
func Without(stores []uint64, store uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(stores), func(id uint64) bool { return id == store })
}
