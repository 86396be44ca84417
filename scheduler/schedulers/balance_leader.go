package schedulers

import (
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/load"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/verdict"
)

// leaderTolerance is the part of the mean by which the leaders of two stores may differ.
const leaderTolerance = 0.03

// balanceLeader moves leaders to the preferred zones, and then evens out their number among the stores
// whose zones have the same rank. Without replication.leader-zones those are all stores.
type balanceLeader struct {
	leaderLimit
	preference zonePreference
	groups     []leaderGroup // by the rank of their zones
}

// leaderGroup balances the stores of one rank. It searches from both ends, because in a large
// cluster the store with the most leaders may share no region with the store with the fewest.
type leaderGroup struct {
	giving, taking sampler
	ranking        ranking
	givers         []scored // of the last turn, for their memory
}

func (*balanceLeader) Name() string { return settings.BalanceLeader }

func (b *balanceLeader) Propose(s *State, why *verdict.List) *Proposal {
	if p := b.preference.propose(s, why); p != nil {
		return p
	}

	if n := len(s.Settings.Replication.LeaderZones) + 1; len(b.groups) != n {
		b.groups = make([]leaderGroup, n)
	}
	for rank := range b.groups {
		if p := b.groups[rank].propose(s, rank, why); p != nil {
			return p
		}
	}
	return nil
}

// groupName describes the stores of a rank.
func groupName(zones []string, rank int) string {
	switch {
	case len(zones) == 0:
		return "stores"
	case rank == len(zones):
		return "stores in other zones"
	}
	return "stores in zone " + zones[rank]
}

func (b *leaderGroup) propose(s *State, rank int, why *verdict.List) *Proposal {
	stores, mean := b.ranking.update(s, why != nil, func(store *cluster.Store) (float64, bool) {
		id := store.Meta.Id
		if s.ZoneRank(id) != rank {
			return 0, false
		}
		if text := s.CannotAttract(id); text != "" {
			why.Add(0, id, "store %d gets no leaders, because it %s", id, text)
			return 0, false
		}
		return float64(s.ExpectedLeaders(id)), !s.Settings.Grants(id)
	})
	if len(stores) == 0 {
		return nil
	}
	gap := max(2, math.Ceil(leaderTolerance*mean)) // with 1 the stores would only swap their counts
	least, most := stores[0], stores[len(stores)-1]
	why.Add(0, 0, "%s lead %.0f to %.0f regions; a difference of %.0f is worth a transfer",
		groupName(s.Settings.Replication.LeaderZones, rank), least.score, most.score, gap)
	if why != nil {
		for _, store := range stores {
			why.Add(0, store.id, "store %d leads %.0f regions; the mean is %.1f", store.id, store.score, mean)
		}
	}
	takers := stores[:slices.IndexFunc(stores, func(x scored) bool { return most.score-x.score < gap })]
	b.givers = slices.DeleteFunc(append(b.givers[:0], stores...), func(x scored) bool { return x.score-least.score < gap })
	slices.Reverse(b.givers)
	take := func() *Proposal {
		return b.taking.search(s.Now, takers, "leads too few regions", why, func(to scored) (*Proposal, bool) {
			return widest(s, b.taking.followersOf(s.View, to.id), int(gap), why), false
		})
	}
	give := func() *Proposal {
		return b.giving.search(s.Now, b.givers, "leads too many regions", why, func(from scored) (*Proposal, bool) {
			return widest(s, b.giving.leadersOf(s.View, from.id), int(gap), why), false
		})
	}
	if mean-least.score > most.score-mean {
		give, take = take, give
	}
	if p := give(); p != nil {
		return p
	}
	return take()
}

// widest returns the transfer in one of the regions that narrows the widest gap. An idle leader returns
// to a store that it has left lately only if no other transfer will do.
func widest(s *State, regions iter.Seq[*cluster.Region], gap int, why *verdict.List) (best *Proposal) {
	var rank []int // of best
	for r := range regions {
		if text := s.leaderFixed(r); text != "" {
			why.Add(r.ID(), 0, "region %d %s", r.ID(), text)
			continue
		}
		from := r.Leader.StoreId
		for _, to := range placement.Without(r.Placement().Stores, from) {
			has, gets := s.ExpectedLeaders(from), s.ExpectedLeaders(to)
			if text := refusesLead(s, r, to, has-gap); text != "" {
				if why != nil { // the arguments would be allocated
					why.Add(r.ID(), to, "the leader of region %d does not move to store %d, which %s", r.ID(), to, text)
				}
				continue
			}
			own := []int{1, has - gets}
			if s.Moves.leaderLeft(r, to) {
				own[0] = 0
			}
			if slices.Compare(own, rank) > 0 {
				rank, best = own, &Proposal{Name: "balance-leader", Region: r, Goal: transfer(r, to),
					Why: fmt.Sprintf("store %d led %d regions, and store %d led %d", from, has, to, gets)}
			}
		}
	}
	return best
}

// refusesLead filters the stores that should not take a leader. A store may lead at most so many.
func refusesLead(s *State, r *cluster.Region, to uint64, most int) string {
	if s.ExpectedLeaders(to) > most {
		return "leads about as many regions, or more"
	}
	if store, by := s.heats(r, transfer(r, to), load.Rates{}); store != 0 {
		return "would have too many " + by.String()
	}
	if _, busy := s.Loads.Region(r.ID()); busy { // it may have left for its traffic
		return s.cannotLeadAgain(r, to)
	}
	return s.cannotTakeLead(r, to)
}
