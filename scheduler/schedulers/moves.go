package schedulers

import (
	"slices"
	"time"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// maxMoves limits the moves that are remembered. Beyond it the oldest regions rest for less time.
const maxMoves = 200_000

// Moves remembers the recent moves of regions. The zero value is ready. It is not safe for
// concurrent use.
type Moves struct {
	regions map[uint64]*moved
	order   []entry // oldest first
}

type moved struct {
	entries           int      // in Moves.order; the region is forgotten with its last one
	pinned            int      // entries that an administrator caused
	replicas, leaders []uint64 // the stores that gave up a replica, and the leadership
	arrived           []uint64 // the stores that a move gave a replica
	repaired          []uint64 // the stores that the last repair gave a replica
	leader            uint64   // where the last move put the leadership

	scatters      int    // entries that a scatter caused
	scatterLeader uint64 // where the last of them put the leadership
	newestStore   uint64 // at that time; stores with larger ids have joined since
}

type entry struct {
	region       uint64
	at           time.Time
	pin, scatter bool
}

func (m *Moves) add(e entry) *moved {
	if m.regions == nil {
		m.regions = make(map[uint64]*moved)
	}
	if m.regions[e.region] == nil {
		m.regions[e.region] = new(moved)
	}
	m.order = append(m.order, e)
	m.regions[e.region].entries++
	return m.regions[e.region]
}

// Pin records that an administrator has placed a region.
func (m *Moves) Pin(region uint64, now time.Time) {
	m.add(entry{region: region, at: now, pin: true}).pinned++
}

// Scatter records that a region was scattered over the stores of a view, with its leader on one.
func (m *Moves) Scatter(v *cluster.View, region, leader uint64) {
	x := m.add(entry{region: region, at: v.Now, scatter: true})
	x.scatters, x.scatterLeader = x.scatters+1, leader
	if n := len(v.Stores); n > 0 {
		x.newestStore = v.Stores[n-1].Meta.Id
	}
}

// Repair records that a region gets a new replica for a faulty one. The new one stays; the faulty one's
// store may get another.
func (m *Moves) Repair(r *cluster.Region, to cluster.Placement, now time.Time) {
	m.add(entry{region: r.ID(), at: now}).repaired = slices.DeleteFunc(slices.Clone(to.Stores), func(s uint64) bool { return r.Peer(s) != nil })
}

// Add records that a region begins to move.
func (m *Moves) Add(r *cluster.Region, to cluster.Placement, now time.Time) {
	x := m.add(entry{region: r.ID(), at: now})
	for _, p := range r.Meta.Peers {
		if !slices.Contains(to.Stores, p.StoreId) && !slices.Contains(x.replicas, p.StoreId) {
			x.replicas = append(x.replicas, p.StoreId)
		}
	}
	for _, store := range to.Stores {
		if r.Peer(store) == nil && !slices.Contains(x.arrived, store) {
			x.arrived = append(x.arrived, store)
		}
	}
	if !r.LeadsOn(x.leader) {
		x.leaders = nil
	}
	if !r.LeadsOn(to.Leader) && !slices.Contains(x.leaders, r.Leader.StoreId) {
		x.leaders = append(x.leaders, r.Leader.StoreId)
	}
	x.leader = to.Leader
}

// Forget drops the moves that began until a time.
func (m *Moves) Forget(until time.Time) {
	for len(m.order) > maxMoves || len(m.order) > 0 && !m.order[0].at.After(until) {
		e := m.order[0]
		m.order = m.order[1:]
		x := m.regions[e.region]
		if e.pin {
			x.pinned--
		}
		if e.scatter {
			x.scatters--
		}
		if x.entries--; x.entries == 0 {
			delete(m.regions, e.region)
		}
	}
}

func (m *Moves) of(r *cluster.Region) moved {
	if x := m.regions[r.ID()]; x != nil {
		return *x
	}
	return moved{}
}

func (m *Moves) pinned(r *cluster.Region) bool { return m.of(r).pinned > 0 }

func (m *Moves) scattered(r *cluster.Region) bool { return m.of(r).scatters > 0 }

// hadShare reports whether a store existed when a region was scattered.
func (m *Moves) hadShare(r *cluster.Region, store uint64) bool {
	return m.scattered(r) && store <= m.of(r).newestStore
}

// leadsAsScattered reports whether a region's leader is still where a scatter has put it.
func (m *Moves) leadsAsScattered(r *cluster.Region) bool { return r.LeadsOn(m.of(r).scatterLeader) }

func (m *Moves) copied(r *cluster.Region) bool { return len(m.of(r).replicas) > 0 }

func (m *Moves) arrived(r *cluster.Region, store uint64) bool {
	return slices.Contains(m.of(r).arrived, store)
}

func (m *Moves) repaired(r *cluster.Region, store uint64) bool {
	return slices.Contains(m.of(r).repaired, store)
}

func (m *Moves) replicaLeft(r *cluster.Region, store uint64) bool {
	return slices.Contains(m.of(r).replicas, store)
}

// leaderLeft reports whether the leadership would return to a store. It would not if an election or
// an eviction has moved it since, as in a rolling restart.
func (m *Moves) leaderLeft(r *cluster.Region, store uint64) bool {
	x := m.of(r)
	return r.LeadsOn(x.leader) && slices.Contains(x.leaders, store)
}
