package lab4

import (
	"slices"

	suite "github.com/flotillakv/flotilla/tests/labs/suites/lab4"
)

// BalanceLeaders returns a move that takes a region's leadership from a store with many leaders to
// a follower with few, or nil if no move narrows a gap that will remain after the running moves.
// The region must have no running move. From step 4.5 on, the new leader's store must be serving.
//
//lab:gap 4.3
func (s *Scheduler) BalanceLeaders(v *suite.View) *suite.Move {
	leaders, _ := expected(v)
	targets := serving(v)
	var best *suite.Move
	widest := 1 // across a gap of 1 the stores would only swap their counts
	for _, r := range v.Regions {
		for _, to := range r.Now.Stores {
			gap := leaders[r.Now.Leader] - leaders[to]
			if gap > widest && r.Going == nil && slices.Contains(targets, to) {
				widest, best = gap, &suite.Move{Region: r.ID, To: suite.Placement{Stores: r.Now.Stores, Leader: to}}
			}
		}
	}
	return best
}

// BalanceReplicas returns a move that takes a replica from a store with many bytes to a store with
// few, or nil if no move is worth its copy. If the replica leads, the move names another leader,
// which may be the new store. The comment of suite.Move lists the rules. From step 4.5 on, the new
// store must be serving.
//
//lab:gap 4.4
func (s *Scheduler) BalanceReplicas(v *suite.View) *suite.Move {
	_, bytes := expected(v)
	stores := serving(v)
	var best *suite.Move
	var widest int64
	for _, r := range v.Regions {
		if r.Going != nil {
			continue
		}
		for _, to := range stores {
			if slices.Contains(r.Now.Stores, to) || slices.Contains(r.Left, to) {
				continue
			}
			for _, from := range r.Now.Stores {
				// After the move, the source still holds more than the target.
				if gap := bytes[from] - bytes[to]; gap > 2*r.Bytes && gap > widest {
					widest, best = gap, replace(r, from, to)
				}
			}
		}
	}
	return best
}

// replace returns the move of a region's replica, and of the leadership if that replica has it.
func replace(r suite.Region, from, to uint64) *suite.Move {
	p := suite.Placement{Stores: slices.Clone(r.Now.Stores), Leader: r.Now.Leader}
	p.Stores[slices.Index(p.Stores, from)] = to
	if p.Leader == from {
		p.Leader = to
	}
	return &suite.Move{Region: r.ID, To: p}
}

// expected returns the leaders and the bytes of each store after the running moves.
func expected(v *suite.View) (leaders map[uint64]int, bytes map[uint64]int64) {
	leaders, bytes = make(map[uint64]int), make(map[uint64]int64)
	for _, r := range v.Regions {
		at := r.Now
		if r.Going != nil {
			at = *r.Going
		}
		leaders[at.Leader]++
		for _, store := range at.Stores {
			bytes[store] += r.Bytes
		}
	}
	return leaders, bytes
}

// serving returns the stores that may get replicas and leaders.
func serving(v *suite.View) (ids []uint64) {
	for _, s := range v.Stores {
		if !s.Down && !s.Leaving {
			ids = append(ids, s.ID)
		}
	}
	return ids
}
