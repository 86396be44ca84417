package schedulers

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/load"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/verdict"
)

const (
	// bytesTolerance is the part of the mean by which the bytes of two stores may differ.
	bytesTolerance = 0.05

	// overfilled is the part of the mean that a store must hold too much before it passes on a replica
	// that it has just received. Below it, the fuller stores close the gap with one copy instead of two.
	overfilled = 0.075

	// scatterWithin is how long a part of a split without data stays, because its client may be about
	// to scatter it. A region cannot be scattered in the middle of a move.
	scatterWithin = 10 * time.Second
)

// balanceRegion evens out the bytes of the stores, as far as their disks allow. A store that is low on
// space gives replicas to stores with room, however many bytes those have.
type balanceRegion struct {
	sampler
	ranking ranking
	givers  []scored // of the last turn, for their memory
}

func (*balanceRegion) Name() string { return settings.BalanceRegion }

func (*balanceRegion) Limit(c *settings.Schedule) (uint64, string) {
	return c.RegionScheduleLimit, "schedule.region-schedule-limit"
}

// regionTurn is one turn of balanceRegion.
type regionTurn struct {
	*State
	stores []scored // the fewest bytes first
	mean   float64
	room   bool // one of the stores has room
	why    *verdict.List
}

func (b *balanceRegion) Propose(s *State, why *verdict.List) *Proposal {
	t := &regionTurn{State: s, why: why}
	t.stores, t.mean = b.ranking.update(s, why != nil, func(store *cluster.Store) (float64, bool) {
		text := s.Unavailable(store)
		if text != "" {
			why.Add(0, store.Meta.Id, "store %d is left out, because it %s", store.Meta.Id, text)
		}
		return float64(s.ExpectedBytes(store.Meta.Id)), text == ""
	})
	if len(t.stores) == 0 {
		return nil
	}
	t.room = slices.ContainsFunc(t.stores, func(s scored) bool { return s.free >= placement.Roomy })
	t.describe()
	b.givers = t.sources(b.givers[:0])
	return b.search(s.Now, b.givers, "holds more than the emptiest store", why, func(from scored) (*Proposal, bool) {
		if text := s.Room.NoRemove(from.id); text != "" {
			why.Add(0, from.id, "store %d %s", from.id, text)
			return nil, true
		}
		var useless func(*cluster.Region) bool
		if t.ExpectedTiny(from.id) < 2 || !slices.ContainsFunc(t.stores, func(to scored) bool { return t.evensTiny(from, to) }) {
			useless = (*cluster.Region).Tiny
		}
		return t.relieve(from, b.replicasOf(s.View, from.id, useless)...)
	})
}

func (t *regionTurn) describe() {
	if t.why == nil {
		return
	}
	t.why.Add(0, 0, "stores hold %s to %s, counting %s more for each replica; a difference of %s, and of twice the region, is worth a move",
		size(t.stores[0].score), size(t.stores[len(t.stores)-1].score), size(placement.ReplicaCost), size(bytesTolerance*t.mean))
	if t.Total().Tiny > 0 {
		t.why.Add(0, 0, "regions of less than %s move only to a store that has fewer such regions", size(cluster.TinyBytes))
	}
	for _, s := range t.stores {
		t.why.Add(0, s.id, "store %d holds %s, and %.0f %% of its disk is free; the mean is %s", s.id, size(s.score), 100*t.Free(s.Store, 0), size(t.mean))
	}
}

func size(bytes float64) string { return quantity.Size(bytes).Rounded() }

// sources appends the stores that should give replicas away to a list, the most urgent first.
func (t *regionTurn) sources(list []scored) []scored {
	for _, s := range slices.Backward(t.stores) {
		if t.low(s) {
			list = append(list, s)
		}
	}
	for _, s := range slices.Backward(t.stores) {
		if !t.low(s) && s.score-t.stores[0].score > bytesTolerance*t.mean {
			list = append(list, s)
		}
	}
	return list
}

// low reports whether a store is low on space, and another has the room to relieve it.
func (t *regionTurn) low(s scored) bool { return t.room && s.free < placement.LowSpace }

// evensTiny reports whether a store has so many more tiny regions than another that one should move.
// Moving them for bytes would gather them on a few stores, which get all their data later.
func (t *regionTurn) evensTiny(from, to scored) bool {
	has := t.ExpectedTiny(from.id)
	return float64(has-t.ExpectedTiny(to.id)) >= max(2, bytesTolerance*float64(has))
}

// relieve proposes to move one of the regions off a store. It takes a region that has been copied
// lately only if no other will do.
func (t *regionTurn) relieve(from scored, samples ...iter.Seq[*cluster.Region]) (again *Proposal, waits bool) {
	for _, regions := range samples {
		for r := range regions {
			text := t.replicasFixed(r)
			if r.LeadsOn(from.id) && t.Settings.Grants(from.id) && !t.low(from) {
				text = leaderGranted
			}
			if t.Moves.arrived(r, from.id) && !t.low(from) && from.score <= (1+overfilled)*t.mean {
				text = "came to this store within schedule.region-rest-time, and the store is not far above the mean"
			}
			if r.ApproximateSize < cluster.TinyBytes && t.Now.Sub(r.Cut) < scatterWithin {
				text = "has just been split, and may be about to be scattered"
			}
			if text != "" {
				t.why.Add(r.ID(), from.id, "region %d %s", r.ID(), text)
				continue
			}
			p, throttled := t.plan(r, from)
			switch {
			case throttled:
				return nil, true
			case p != nil && !t.Moves.copied(r):
				return p, false
			}
			again = cmp.Or(again, p)
		}
	}
	return again, false
}

// plan moves a region's replica off a store. If the next fullest followers should move as well, they go
// in the same operator, so that the region is disturbed once. One replica always stays.
func (t *regionTurn) plan(r *cluster.Region, first scored) (p *Proposal, waits bool) {
	goal := operator.GoalOf(r)
	to, waits := t.target(r, goal, first, t.stores)
	if to.id == 0 || waits {
		return nil, waits
	}
	p = &Proposal{Name: "balance-region", Region: r,
		Why: fmt.Sprintf("store %d held %s, and store %d held %s", first.id, size(first.score), to.id, size(to.score))}
	if t.low(first) && t.Free(to.Store, 0) >= placement.Roomy {
		p.Why = fmt.Sprintf("store %d was low on space", first.id)
	}
	staying := placement.Without(goal.Voters, first.id)
	goal.Voters = append(slices.Clone(staying), to.id)
	belowMean := t.stores[:max(0, slices.IndexFunc(t.stores, func(s scored) bool { return s.score >= t.mean }))]
	for len(staying) > 1 {
		id := slices.MaxFunc(placement.Without(staying, r.Leader.StoreId), func(a, b uint64) int { return cmp.Compare(t.ExpectedBytes(a), t.ExpectedBytes(b)) })
		next := t.scored(t.Store(id), float64(t.ExpectedBytes(id)))
		if next.score <= t.mean || t.Room.NoRemove(id) != "" {
			break
		}
		to, waits := t.target(r, goal, next, belowMean)
		if waits && t.Settings.StoreLimit(to.id).Add == 0 { // a copy ends soon, but a rate may be very low
			return nil, true
		}
		if waits || to.id == 0 {
			break
		}
		staying, goal.Voters = placement.Without(staying, id), append(placement.Without(goal.Voters, id), to.id)
	}
	if !slices.Contains(staying, r.Leader.StoreId) {
		eligible := slices.DeleteFunc(slices.Clone(goal.Voters), func(id uint64) bool { return t.Moves.leaderLeft(r, id) })
		if goal.Leader = t.NextLeader(r, eligible, t.why); goal.Leader == 0 {
			return nil, false
		}
		if text := t.outranked(r, goal.Leader); text != "" && !t.low(first) {
			t.why.Add(r.ID(), goal.Leader, "region %d does not move, because its next leader, store %d, %s",
				r.ID(), goal.Leader, text)
			return nil, false
		}
	}
	if store, by := t.heats(r, goal, load.Rates{}); store != 0 {
		t.why.Add(r.ID(), store, "region %d does not move, because store %d would have too many %s", r.ID(), store, by)
		return nil, false
	}
	p.Goal = goal
	return p, false
}

// target returns the store that should take over a replica, or the store to wait for. It passes over a
// store at its limit only for one that is nearly as empty: otherwise replicas would move twice.
func (t *regionTurn) target(r *cluster.Region, goal operator.Goal, from scored, stores []scored) (best scored, waits bool) {
	weight, low := t.Weight(r), t.low(from)
	reject := func(to scored, text string) {
		if t.why != nil { // the arguments would be allocated
			t.why.Add(r.ID(), to.id, "the replica of region %d on store %d does not move to store %d, which %s", r.ID(), from.id, to.id, text)
		}
	}
	for _, to := range stores {
		worth := from.score-to.score > max(2*float64(weight), bytesTolerance*t.mean)
		switch {
		case slices.Contains(goal.Voters, to.id):
			continue
		case waits && !low && to.score > (best.score+from.score)/2:
			return best, true
		case !worth && !low:
			reject(to, "holds about as much, or more")
			return best, waits
		case !worth && t.Free(to.Store, weight) < placement.Roomy:
			reject(to, "has too little free space")
			continue
		case r.Tiny() && !t.evensTiny(from, to):
			reject(to, "has about as many regions without data, or more")
			continue
		}
		if text := t.cannotReplace(r, goal, from.Store, to.Store); text != "" {
			reject(to, text)
		} else if text := t.Room.NoAdd(to.id); text == "" {
			return to, false
		} else if reject(to, text); !waits {
			best, waits = to, true
		}
	}
	return best, waits
}
