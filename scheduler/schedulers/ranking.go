package schedulers

import (
	"cmp"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/placement"
)

// scored is a store with the number by which a scheduler compares it.
type scored struct {
	*cluster.Store
	id    uint64
	score float64
	free  float64 // the part of its disk
}

func (s *State) scored(store *cluster.Store, score float64) scored {
	return scored{store, store.Meta.Id, score, s.Free(store, 0)}
}

func byScore(a, b scored) int {
	if a.score == b.score {
		return cmp.Compare(a.id, b.id)
	}
	return cmp.Compare(a.score, b.score)
}

// A scorer returns the number by which a scheduler compares a store, or false to leave it out.
type scorer func(*cluster.Store) (n float64, ok bool)

// rank returns the stores that are not removed and that score accepts, the lowest score first, and
// their mean.
func (s *State) rank(score scorer) (stores []scored, mean float64) {
	stores = make([]scored, 0, len(s.Stores))
	for _, store := range s.Stores {
		if store.Removed() {
			continue
		}
		if n, ok := score(store); ok {
			stores, mean = append(stores, s.scored(store, n)), mean+n
		}
	}
	slices.SortFunc(stores, byScore)
	return stores, mean / float64(max(1, len(stores)))
}

// A ranking keeps the result of rank from one proposal to the next. An operator changes the scores
// of a few stores, and sorting a thousand again would cost far more than the decision.
type ranking struct {
	forecast *placement.Forecast
	touched  int // the length of the forecast's list at the last update
	stores   []scored
	scores   map[uint64]float64 // by store
	sum      float64
}

// update is like rank, for a score that follows from the forecast alone. It asks about every store
// only if the forecast is another one, or if all is true. The next call changes the list.
func (r *ranking) update(s *State, all bool, score scorer) (stores []scored, mean float64) {
	if all || r.forecast != s.Forecast {
		*r = ranking{forecast: s.Forecast, touched: len(s.Touched()), scores: make(map[uint64]float64, len(s.Stores))}
		r.stores, _ = s.rank(score)
		for _, store := range r.stores {
			r.scores[store.id], r.sum = store.score, r.sum+store.score
		}
	}
	for _, id := range s.Touched()[r.touched:] {
		old, ranked := r.scores[id]
		if !ranked {
			continue
		}
		n, _ := score(s.Store(id))
		store := s.scored(s.Store(id), n)
		from, _ := slices.BinarySearchFunc(r.stores, scored{id: id, score: old}, byScore)
		to, _ := slices.BinarySearchFunc(r.stores, store, byScore)
		if to > from {
			to--
			copy(r.stores[from:to], r.stores[from+1:])
		} else {
			copy(r.stores[to+1:from+1], r.stores[to:])
		}
		r.stores[to], r.scores[id], r.sum = store, n, r.sum+n-old
	}
	r.touched = len(s.Touched())
	return r.stores, r.sum / float64(max(1, len(r.stores)))
}
