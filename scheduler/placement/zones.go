package placement

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// coveredZones is how many of replication.leader-zones get a replica of every region: one to lead,
// and one to take over. With more, a long list would leave its last zones without any data.
const coveredZones = 2

// PrefersZones reports whether replication.leader-zones is set. Otherwise all ranks are 0.
func (f *Forecast) PrefersZones() bool { return len(f.Settings.Replication.LeaderZones) > 0 }

// ZoneRank returns the rank of a store's zone in replication.leader-zones. Lower is better.
func (f *Forecast) ZoneRank(store uint64) int {
	if !f.PrefersZones() {
		return 0
	}
	return f.of(store).zoneRank
}

// LeaderRank returns the rank of a store as the leader of a region. It is that of its zone, except
// that a store on probation comes last for the regions that it does not lead already.
func (f *Forecast) LeaderRank(r *cluster.Region, store uint64) int {
	if f.onProbation(store) && !r.LeadsOn(store) {
		return len(f.Settings.Replication.LeaderZones) + 1
	}
	return f.ZoneRank(store)
}

func (f *Forecast) onProbation(store uint64) bool {
	return f.PrefersZones() && f.Now.Before(f.OnProbation[store])
}

// CannotAttract is CannotLead for leaders that need not move. It also excludes a store on probation.
func (f *Forecast) CannotAttract(store uint64) string {
	if why := f.CannotLead(store); why != "" || !f.onProbation(store) {
		return why
	}
	left := max(time.Second, f.OnProbation[store].Sub(f.Now).Round(time.Second))
	return fmt.Sprintf("has failed lately, and must stay fit for another %v", left)
}

// PreferredLeader returns the voter that should take over a region because its zone is preferred to
// the leader's, or 0 if there is none.
func (f *Forecast) PreferredLeader(r *cluster.Region) uint64 {
	present := f.ZoneRank(r.Leader.GetStoreId())
	if present == 0 {
		return 0
	}

	var better []uint64
	for _, p := range r.Meta.Peers {
		if f.LeaderRank(r, p.StoreId) < present && !f.BlocksMerge(r, p.StoreId) {
			better = append(better, p.StoreId)
		}
	}
	return f.NextLeader(r, better, nil)
}

// ByZone adapts the voters and the leader of an operator's goal to replication.leader-zones. It sorts
// the voters by rank, because a leader whose replica is removed hands over to the first that remains.
// In that case it also chooses the final leader, unless the given one is as good. Stores whose leaders
// are evicted come last, also without that setting.
func (f *Forecast) ByZone(r *cluster.Region, voters []uint64, leader uint64) ([]uint64, uint64) {
	rank := func(store uint64) int {
		if f.Settings.Evicts(store) {
			return math.MaxInt
		}
		return f.LeaderRank(r, store)
	}
	byRank := func(a, b uint64) int { return cmp.Compare(rank(a), rank(b)) }

	voters = slices.SortedStableFunc(slices.Values(voters), byRank)
	if !f.PrefersZones() || slices.Contains(voters, r.Leader.GetStoreId()) {
		return voters, leader
	}

	if best := f.NextLeader(r, voters, nil); best != 0 && (leader == 0 || byRank(best, leader) < 0) {
		leader = best
	}
	return voters, leader
}

// ZoneGain rates what a replica on a store adds to replicas on others: most if it is the only one in
// the first of replication.leader-zones, less for the second, and otherwise 0. It only decides
// between placements of equal isolation.
func (f *Forecast) ZoneGain(store uint64, others []uint64) int64 {
	rank := f.ZoneRank(store)
	if rank >= min(coveredZones, len(f.Settings.Replication.LeaderZones)) ||
		slices.ContainsFunc(others, func(id uint64) bool { return f.ZoneRank(id) == rank }) {
		return 0
	}
	return int64(coveredZones - rank)
}

// MissingZoneStores returns the stores in the preferred zones in which voters lack a replica.
func (f *Forecast) MissingZoneStores(voters []uint64) (stores []uint64) {
	for rank := range min(coveredZones, len(f.Settings.Replication.LeaderZones)) {
		if slices.ContainsFunc(voters, func(id uint64) bool { return f.ZoneRank(id) == rank }) {
			continue
		}
		for _, s := range f.all() {
			if s.zoneRank == rank {
				stores = append(stores, s.Meta.Id)
			}
		}
	}
	return stores
}
