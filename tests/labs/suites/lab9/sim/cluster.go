package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// Options describe a cluster at its start.
type Options struct {
	Open    machine.Open
	NewRaft peer.NewRaft
	Stores  int            // the first three hold the regions
	Config  machine.Config // without Raft
}

// The regions of a new cluster.
const (
	Low  = 1 // has the keys below "n"
	High = 2
)

const (
	// ElectionTicks is the shortest election time-out.
	ElectionTicks = 10

	// patience is how many ticks a script waits for anything.
	patience = 100 * ElectionTicks

	// maxRounds is how many tasks one worker may do in one tick.
	maxRounds = 2000
)

// Cluster is a set of stores with their network, their scheduler and their clients.
type Cluster struct {
	network
	scheduler
	Stores []*Store // store 1 is the first

	t        *judge.T
	o        Options
	now      int
	events   []event
	history  history
	requests []*Request // by ID, from 1
	serial   uint64     // of the last peer id
	regionID uint64     // the last one given out
}

// event is something that happens outside the stores.
type event struct {
	at int
	do func()
}

// New starts a cluster with the regions Low and High.
func New(t *judge.T, o Options) *Cluster {
	c := &Cluster{t: t, o: o, history: history{}, regionID: High}
	t.Timeline().Clock("tick 0")
	for id := range uint64(o.Stores) {
		c.Stores = append(c.Stores, newStore(c, id+1))
	}
	for _, r := range []*metapb.Region{{Id: Low, EndKey: []byte("n")}, {Id: High, StartKey: []byte("n")}} {
		r.RegionEpoch, r.Peers = &metapb.RegionEpoch{ConfVer: 1, Version: 1}, c.NewPeers(c.Stores[:3]...)
		c.history.begin(r, machine.View{})
		c.Logf("the cluster has %s", describeRegion(r))
		for _, p := range r.Peers {
			log, batch := machine.Bootstrap(machine.Clone(r), p.Id)
			s := c.store(p)
			s.logs[p.Id], s.views[0] = machine.Log{}.With(log), s.views[0].With(batch)
		}
	}
	for _, s := range c.Stores {
		s.Start()
	}
	return c
}

// NewPeers returns a new peer for each store. The last digit of a peer's id is its store.
func (c *Cluster) NewPeers(stores ...*Store) (peers []*metapb.Peer) {
	c.serial++
	for _, s := range stores {
		peers = append(peers, &metapb.Peer{Id: 10*c.serial + s.ID, StoreId: s.ID})
	}
	return peers
}

func (c *Cluster) store(p *metapb.Peer) *Store { return c.Stores[p.StoreId-1] }

// Logf adds a line about the whole cluster to the story.
func (c *Cluster) Logf(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	c.t.Logf("%4d --- %s", c.now, text)
	c.t.Timeline().Note("", text)
}

func (c *Cluster) after(ticks int, do func()) { c.events = append(c.events, event{c.now + ticks, do}) }

// Run passes some ticks.
func (c *Cluster) Run(ticks int) {
	for range ticks {
		c.now++
		c.t.Timeline().Clock(fmt.Sprint("tick ", c.now))
		for _, s := range c.Stores {
			s.call(outside, func() { s.solution.Tick() })
		}
		c.Settle()
	}
}

// Settle lets the network and the workers do all that they can without another tick.
func (c *Cluster) Settle() {
	for round, busy := 0, true; busy; round++ {
		events := c.events
		c.events, busy = nil, false
		for _, e := range events {
			if e.at > c.now {
				c.events = append(c.events, e)
			} else {
				e.do()
			}
		}
		for _, s := range c.Stores {
			for _, i := range c.t.Rand().Perm(len(machine.Workers)) {
				if w := machine.Workers[i]; s.work(w) {
					if busy = true; round > maxRounds {
						s.Failf("work must come to an end", "its %s is still busy after %d rounds of one tick", w, maxRounds)
					}
				}
			}
		}
	}
}

// Await passes ticks until a condition holds. If it never does, the rule is broken.
func (c *Cluster) Await(rule string, holds func() bool) {
	c.Settle()
	for ticks := 0; !holds(); ticks++ {
		if ticks == patience {
			c.t.Fatalf("rule: %s\nseen: that has not happened in %d ticks, since tick %d. The stores now have:%s", rule, patience, c.now-patience, c.describe())
		}
		c.Run(1)
	}
}

// Region returns a region's descriptor as of its last committed entry.
func (c *Cluster) Region(id uint64) *metapb.Region { return machine.Clone(c.history.last(id).region) }

// Regions returns the ids of all regions.
func (c *Cluster) Regions() []uint64 { return slices.Sorted(maps.Keys(c.history)) }

// Leader waits until a store that is not isolated leads a region, and has committed in its term.
func (c *Cluster) Leader(id uint64) (leader *Store) {
	c.Await(fmt.Sprintf("region %d must elect a leader that commits an entry", id), func() bool {
		leader = c.leader(id)
		return leader != nil
	})
	return leader
}

func (c *Cluster) leader(id uint64) *Store {
	for _, s := range c.Stores {
		if status := s.Status(id); status.Role == raft.Leader && status.Term == c.history.last(id).Term && !s.isolated {
			return s
		}
	}
	return nil
}

// Follower returns a store that has a peer of a region, and does not lead it.
func (c *Cluster) Follower(id uint64) *Store {
	leader := c.Leader(id)
	return c.store(pick(c, slices.DeleteFunc(c.Region(id).Peers, func(p *metapb.Peer) bool { return p.StoreId == leader.ID })))
}

// Elect makes a store the leader of a region. Its log must be up to date.
func (c *Cluster) Elect(id uint64, s *Store) {
	c.Logf("until %v leads region %d, its timer runs fast, and the network loses the requests of the other peers", s, id)
	c.Drop = func(m *machine.Message) bool {
		return m.Region == id && m.From.StoreId != s.ID && !strings.HasSuffix(m.Raft.MsgType.String(), "Response")
	}
	c.Await(fmt.Sprintf("%v must win an election of region %d", s, id), func() bool {
		if s.Status(id).Role != raft.Leader {
			s.node(id).raft.Tick() // at the same speed, its term might never get ahead of the others
		}
		return c.leader(id) == s
	})
	c.Drop = nil
}

// CatchUp waits until a region has a leader, and all of its peers have applied that leader's log.
func (c *Cluster) CatchUp(id uint64) {
	c.Await(fmt.Sprintf("all peers of region %d must catch up with a leader", id), func() bool {
		leader := c.leader(id)
		return leader != nil && !slices.ContainsFunc(c.history.last(id).region.Peers, func(p *metapb.Peer) bool {
			s, want := c.store(p), leader.Status(id)
			return s.Replica(id).PeerID != p.Id || s.Replica(id).Applied.Index != want.LastIndex || s.Status(id).Term != want.Term
		})
	})
}

// Recover ends all faults. Then every region must catch up and serve a read.
func (c *Cluster) Recover() {
	c.Logf("all faults end")
	c.Drop, c.unreliable = nil, false
	c.Release()
	for _, s := range c.Stores {
		s.mend()
	}
	c.Run(maxDelay)
	for known := 0; known < len(c.history); { // a region may still split
		known = len(c.history)
		for _, id := range c.Regions() {
			c.CatchUp(id)
			c.Do(func() machine.Command { return c.Read(id) })
			c.CatchUp(id)
		}
	}
}

func pick[T any](c *Cluster, among []T) T { return among[c.t.Rand().IntN(len(among))] }

// chance returns true once in n calls, on average.
func (c *Cluster) chance(n int) bool { return c.t.Rand().IntN(n) == 0 }
