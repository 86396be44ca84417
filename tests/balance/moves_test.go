package balance_test

import (
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// moves records where regions have been.
type moves struct {
	regions map[uint64]*history

	replicas, leaders int      // that have moved
	twice             []string // replicas that came and left again
	replicasBack      []string // returns of a region to a store that it had left
	leadersBack       []string // the same of its leadership
}

type history struct {
	peers   map[uint64]uint64 // at the last look: stores by peer
	confVer uint64            // of those peers, if they come from the watch
	came    []uint64          // peers
	left    []uint64          // stores
	leaders []uint64          // stores, in order
}

// watch begins a new record of moves, to which every look at the regions adds.
func (c *cluster) watch() *moves {
	c.moves = &moves{regions: map[uint64]*history{}}
	c.regions()
	return c.moves
}

// note records a look at the regions. running holds the operators of just before it.
func (m *moves) note(regions []*admin.Region, running []admin.Operator) {
	for _, r := range regions {
		peers := map[uint64]uint64{}
		for _, p := range r.Peers {
			peers[p.ID] = p.StoreID
		}
		if m.regions[r.ID] == nil {
			m.regions[r.ID] = &history{peers: peers}
		}
		m.notePeers(r.ID, peers)
		// During a move, leadership may pass through any voter. It stays there until after the old replica is removed.
		moving := len(r.Peers) > 3 || slices.ContainsFunc(running, func(o admin.Operator) bool { return o.RegionID == r.ID })
		if r.Leader != nil && !moving {
			m.noteLeader(r.ID, r.Leader.StoreID)
		}
	}
}

func (m *moves) notePeers(region uint64, peers map[uint64]uint64) {
	h := m.regions[region]
	for peer, store := range h.peers {
		if peers[peer] != 0 {
			continue
		}
		if h.left = append(h.left, store); slices.Contains(h.came, peer) {
			m.twice = append(m.twice, fmt.Sprintf("region %d through store %d", region, store))
		}
	}
	for peer, store := range peers {
		if h.peers[peer] != 0 {
			continue
		}
		m.replicas++
		if h.came = append(h.came, peer); slices.Contains(h.left, store) {
			m.replicasBack = append(m.replicasBack, fmt.Sprintf("region %d to store %d", region, store))
		}
	}
	h.peers = peers
}

func (m *moves) noteLeader(region, store uint64) {
	h := m.regions[region]
	switch {
	case len(h.leaders) == 0:
	case h.leaders[len(h.leaders)-1] == store:
		return
	case slices.Contains(h.leaders, store):
		m.leadersBack = append(m.leadersBack, fmt.Sprintf("region %d over stores %v to %d", region, h.leaders, store))
		fallthrough
	default:
		m.leaders++
	}
	h.leaders = append(h.leaders, store)
}

func (m *moves) String() string {
	var by [4]int
	for _, h := range m.regions {
		by[min(len(h.came), 3)]++
	}
	return fmt.Sprintf("%d replicas and %d leaders moved; regions with 0, 1, 2 and more replicas moved: %v", m.replicas, m.leaders, by)
}
