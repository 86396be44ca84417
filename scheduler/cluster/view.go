package cluster

import (
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
)

// View is the input of a scheduling decision. Its stores and tallies are fixed at
// creation; its regions are read from the live model.
type View struct {
	Now      time.Time
	Replicas int      // the configured number of voters of a region
	Stores   []*Store // sorted by id, removed ones included

	tally   map[uint64]Tally
	regions interface {
		Region(id uint64) *Region
		RegionAt(key []byte) *Region
	}
}

// Tally counts a store's replicas and leaders.
type Tally struct {
	Regions, Leaders int
}

// View returns a view of the current model.
func (c *Cluster) View() *View {
	v := &View{Now: c.o.Env.Now(), Replicas: int(c.o.MaxReplicas), Stores: c.Stores(), tally: make(map[uint64]Tally), regions: c}
	c.mu.RLock()
	defer c.mu.RUnlock()
	for id, l := range c.regions.tally {
		v.tally[id] = *l
	}
	return v
}

// NewView returns a view of the given stores and non-overlapping regions, for tests.
// REQUIRES: stores is sorted by id.
func NewView(now time.Time, replicas int, stores []*Store, regions ...*Region) (*View, error) {
	fixed := &fixedRegions{newRegionTree()}
	v := &View{Now: now, Replicas: replicas, Stores: stores, tally: make(map[uint64]Tally), regions: fixed}
	for _, r := range regions {
		if err := checkDescriptor(r.Meta); err != nil {
			return nil, err
		}
		if _, err := fixed.put(r); err != nil {
			return nil, err
		}
	}
	for id, l := range fixed.tally {
		v.tally[id] = *l
	}
	return v, nil
}

// fixedRegions is a set of regions that never changes.
type fixedRegions struct{ *regionTree }

func (s *fixedRegions) Region(id uint64) *Region    { return s.byID[id] }
func (s *fixedRegions) RegionAt(key []byte) *Region { return s.at(key) }

// Store returns a store, nil if it is unknown.
func (v *View) Store(id uint64) *Store {
	i, found := slices.BinarySearchFunc(v.Stores, id, func(s *Store, id uint64) int {
		switch {
		case s.Meta.Id < id:
			return -1
		case s.Meta.Id > id:
			return 1
		}
		return 0
	})
	if !found {
		return nil
	}
	return v.Stores[i]
}

// Health returns a store's health, or Tombstone if the store is unknown.
func (v *View) Health(id uint64) Health {
	if s := v.Store(id); s != nil {
		return s.Health(v.Now)
	}
	return Tombstone
}

// Stopping reports whether a store's last heartbeat announced a shutdown.
func (v *View) Stopping(id uint64) bool {
	s := v.Store(id)
	return s != nil && s.Stats.GetIsStopping()
}

// slowScore is the lowest score of a slow store. Clients use the same threshold.
const slowScore = 80

// Slow reports whether a store has reported a slow disk.
func (v *View) Slow(id uint64) bool {
	s := v.Store(id)
	return s != nil && s.Stats.GetSlowScore() >= slowScore
}

// Tally returns a store's counts.
func (v *View) Tally(store uint64) Tally { return v.tally[store] }

// Region finds a region by its id, nil if it is unknown.
func (v *View) Region(id uint64) *Region { return v.regions.Region(id) }

// RegionAt returns the region that holds a key, nil in a gap.
func (v *View) RegionAt(key []byte) *Region { return v.regions.RegionAt(key) }

// Damaged reports whether a store has reported a replica as damaged.
func (v *View) Damaged(p *metapb.Peer) bool {
	s := v.Store(p.GetStoreId())
	return s != nil && slices.Contains(s.Damaged, p.GetId())
}
