package recovery

import (
	"cmp"
	"maps"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// execution is what the controller remembers between the rounds of Running.
type execution struct {
	floor   uint64         // of the recovered regions; 0 if they get none
	ids     []uint64       // unused ids for new regions and their peers
	regions map[uint64]int // the number of regions on each remaining store
	known   descriptors    // the scheduler's regions, before it forgot the outdated ones

	// affected has the keys that may lose writes. Only these ever get new regions, so a report that
	// misses a region by accident cannot replace it.
	affected rangeSet

	// without holds the voters that each peer was last told to lead without. As a forced leader, it
	// must demote exactly these, also if one of their stores has got a replica since.
	without map[uint64][]*metapb.Peer

	heirs   map[string]*metapb.Region // for the gaps of the previous round, by name; nil before its id
	created []*metapb.Region          // all new regions that a store was told to create
	stalled map[uint64]bool           // regions that a forced leader has failed to recover
	removed map[[2]uint64]bool        // the replicas that were told to end, by store and region
}

// commands are one store's steps in a round.
type commands struct {
	pdpb.RecoveryPlan
	floorRegions []uint64
	sources      []uint64 // for each of Creates
}

// round has the commands of a round, by store.
type round map[uint64]*commands

func (r round) of(store uint64) *commands {
	if r[store] == nil {
		r[store] = &commands{}
	}
	return r[store]
}

// steps returns the commands that the survey requires, by store. done is true if nothing is left to
// command or to wait for.
//
// Gaps are filled only when every other region has a majority again. A forced leader commits the end
// of its log, and a split or a merge in there changes the gaps.
func (c *Controller) steps() (wants map[uint64]*pdpb.RecoveryPlan, done bool) {
	r := round{}
	c.force(r)
	if len(c.survey.Regions) == 0 {
		done = c.fillGaps(r)
	} else {
		c.heirs = nil
	}
	if done {
		c.removeLeftovers(r)
	}
	c.raiseFloors(r)

	wants = map[uint64]*pdpb.RecoveryPlan{}
	for _, store := range slices.Sorted(maps.Keys(r)) {
		plan := &r[store].RecoveryPlan
		fields := extpb.RecoveryPlan(plan)
		fields.AddFloor(c.floor)
		fields.AddFloorRegions(r[store].floorRegions)
		fields.AddSources(r[store].sources)
		wants[store] = plan
	}
	return wants, done && len(wants) == 0
}

// force gives the regions without a majority a forced leader, which then demotes the lost voters.
func (c *Controller) force(commands round) {
	affected := slices.Clone(c.affected)
	for _, r := range c.survey.Regions {
		affected = append(affected, rangeOf(r.Meta))

		// A forced leader would write an entry of its own where the merge supplies the missing ones.
		if c.survey.claimed[r.Meta.Id] {
			continue
		}

		w := commands.of(r.Leader.StoreId)
		if r.Forced {
			lost, told := c.without[r.Leader.Id]
			if !told {
				lost = r.Lost
			}
			w.Demotes = append(w.Demotes, &pdpb.DemoteFailedVoters{RegionId: r.Meta.Id, FailedVoters: lost})
			continue
		}
		if w.ForceLeader == nil {
			w.ForceLeader = &pdpb.ForceLeader{FailedStores: r.without()}
		}
		if slices.Equal(w.ForceLeader.FailedStores, r.without()) { // others have their turn in a later round
			w.ForceLeader.EnterForceLeaders = append(w.ForceLeader.EnterForceLeaders, r.Meta.Id)
			c.without[r.Leader.Id] = r.Lost
		}
	}
	c.affected = unionOf(affected)
}

// fillGaps has new regions created, and reports whether no gap is left.
//
// The stores report at different moments. So a gap gets its region only when two rounds in a row
// have shown it.
func (c *Controller) fillGaps(commands round) (filled bool) {
	gaps := slices.DeleteFunc(c.survey.gaps(), func(g gap) bool {
		if g.source == 0 {
			return !c.affected.contains(g.keyRange)
		}
		return !c.affected.overlaps(g.whole)
	})

	heirs := map[string]*metapb.Region{}
	ready := map[[2]uint64]int{} // the gaps that have heirs, by store and source
	var open []keyRange
	for _, g := range gaps {
		open = append(open, g.keyRange)
		if c.survey.mayStillBeSplitOff(g) {
			continue
		}
		heir, seen := c.heirs[g.name()]
		if seen && heir == nil {
			heir = c.newHeir(g)
		}
		heirs[g.name()] = heir
		if heir != nil {
			ready[[2]uint64{g.store, g.source}]++
		}
	}
	c.heirs = heirs

	slices.SortFunc(open, byStart)
	for _, g := range gaps {
		// A replica that dissolves deletes the rows that its heirs do not get. So it waits until every
		// other gap among its keys is filled, in case that gap needs these rows after all.
		first, end := rangeSet(open).near(g.whole)
		waits := g.source != 0 && end-first > ready[[2]uint64{g.store, g.source}]

		if heir := heirs[g.name()]; heir != nil && !waits {
			w := commands.of(heir.Peers[0].StoreId)
			w.Creates, w.sources = append(w.Creates, heir), append(w.sources, g.source)
		}
	}
	return len(gaps) == 0
}

// newHeir returns the descriptor of a new region for a gap, or nil if the ids are used up.
func (c *Controller) newHeir(g gap) *metapb.Region {
	if len(c.ids) < 2 {
		c.fail("the regions have changed more than the plan allows for; start the recovery again")
		return nil
	}

	// The epoch exceeds that of every replaced region, which clients may have cached.
	epoch := &metapb.RegionEpoch{ConfVer: 1, Version: 1}
	for _, r := range slices.Concat(c.known.overlapping(g.keyRange), c.survey.all.overlapping(g.keyRange)) {
		epoch.ConfVer = max(epoch.ConfVer, r.GetRegionEpoch().GetConfVer()+1)
		epoch.Version = max(epoch.Version, r.GetRegionEpoch().GetVersion()+1)
	}

	store := cmp.Or(g.store, c.emptiest())
	heir := &metapb.Region{
		Id: c.ids[0], StartKey: g.start, EndKey: g.end, RegionEpoch: epoch,
		Peers: []*metapb.Peer{{Id: c.ids[1], StoreId: store}},
	}
	c.ids = c.ids[2:]
	c.regions[store]++
	c.created = append(c.created, heir)
	return heir
}

// emptiest returns the remaining store with the fewest regions.
func (c *Controller) emptiest() uint64 {
	return slices.MinFunc(c.left, func(a, b uint64) int {
		return cmp.Or(cmp.Compare(c.regions[a], c.regions[b]), cmp.Compare(a, b))
	})
}

// removeLeftovers ends the replicas whose keys other regions now serve. They would keep new replicas
// of these keys off their stores.
func (c *Controller) removeLeftovers(commands round) {
	for _, l := range c.survey.leftovers {
		keys, id := rangeOf(l.meta()), [2]uint64{l.store, l.meta().Id}
		switch {
		case !l.abandoned, !c.affected.overlaps(keys), !c.survey.served.contains(keys):
		case l.isSilent() && c.removed[id]: // it may be kept until an operator discards it
		default:
			c.removed[id] = true
			w := commands.of(l.store)
			w.Tombstones = append(w.Tombstones, l.meta().Id)
		}
	}
}

// raiseFloors sends the floor to every replica of the affected regions that have not applied it.
func (c *Controller) raiseFloors(commands round) {
	for _, g := range c.survey.groups {
		hasFloor := func(r *replica) bool { return extpb.PeerReport(r.report).AppliedFloor() >= c.floor }
		if !c.affected.overlaps(rangeOf(g.meta)) || slices.ContainsFunc(g.replicas, hasFloor) {
			continue
		}

		// A region that another one has taken over may never write the floor, so the recovery must not
		// wait for it.
		if g.healthy && c.survey.isSuperseded(g.meta) {
			continue
		}
		for _, r := range g.replicas {
			w := commands.of(r.store)
			w.floorRegions = append(w.floorRegions, g.meta.Id)
		}
	}
}
