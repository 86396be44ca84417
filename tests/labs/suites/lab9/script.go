package lab9

import (
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/sim"
)

// Most scripts work on the region low. The rows of the other show whether it is left alone.
const (
	low  = sim.Low
	high = sim.High
)

// script is a simulated cluster, with the actions that several steps share.
type script struct{ *sim.Cluster }

func simulate(t *judge.T, s Solution, stores int, config machine.Config) script {
	return script{sim.New(t, sim.Options{Open: s.Open, NewRaft: s.NewRaft, Stores: stores, Config: config})}
}

// filled gives both regions some rows.
func (c script) filled() script {
	c.write(low, "a", "c", "e", "h", "k")
	c.write(high, "n", "x")
	c.CatchUp(low)
	c.CatchUp(high)
	return c
}

func (c script) write(id uint64, keys ...string) {
	c.Do(func() machine.Command { return c.Write(id, keys...) })
}

func (c script) change(id uint64, kind eraftpb.ConfChangeType, p *metapb.Peer) {
	c.Do(func() machine.Command { return c.Change(id, kind, p) })
}

// split returns the id of the new region.
func (c script) split(id uint64, key string) uint64 {
	command := c.Split(id, key)
	c.Do(func() machine.Command { return command })
	return command.Split.Region
}

// compact writes until the leader of a region must drop all entries that it has now.
func (c script) compact(id uint64) {
	leader := c.Leader(id)
	last := leader.Log(id).LastIndex()
	for range logLimit + 2 {
		c.write(id, string(c.Region(id).StartKey)+"m")
	}
	c.Await("a leader must compact a log above LogLimit, even if a follower is behind", func() bool { return leader.Log(id).Base.Index > last })
	c.Run(3) // the followers compact, too
}

// leaveBehind returns a follower of low that is down, and will need a snapshot.
func (c script) leaveBehind() *sim.Store {
	behind := c.Follower(low)
	behind.Flush()
	behind.Crash()
	c.write(low, "-a", "b")
	c.compact(low)
	return behind
}

// awaitSnapshots waits until n more snapshots of a region have been sent.
func (c script) awaitSnapshots(id uint64, n int) {
	seen := len(c.Snapshots)
	c.Await(fmt.Sprintf("the leader of region %d must send snapshots to a peer that needs one", id), func() bool {
		for ; seen < len(c.Snapshots); seen++ {
			if c.Snapshots[seen].Region == id {
				n--
			}
		}
		return n <= 0
	})
}

// awaitAccepted waits until a store has a snapshot of low in its log.
func (c script) awaitAccepted(s *sim.Store) {
	c.Await(fmt.Sprintf("%v must accept a snapshot", s), func() bool { return s.Log(low).Snapshot != nil })
}

// awaitRemovals waits until no store has an initialized replica that has been removed.
func (c script) awaitRemovals() {
	c.Await("a peer must be destroyed when the scheduler's descriptor proves its removal", func() bool {
		return !slices.ContainsFunc(c.Stores, func(s *sim.Store) bool {
			return slices.ContainsFunc(s.View().Replicas(), func(r machine.Replica) bool {
				return r.Region != nil && region.PeerByID(c.Region(r.RegionID), r.PeerID) == nil
			})
		})
	})
}

// loseAnswersTo lets a leader of low replicate its entries, but not learn of it.
func (c script) loseAnswersTo(leader *sim.Store) {
	c.Logf("the network loses the messages of region %d to %v", low, leader)
	c.Drop = func(m *machine.Message) bool { return m.Region == low && m.To.StoreId == leader.ID }
}

// loseMessages cuts a store off in one region.
func (c script) loseMessages(id uint64, s *sim.Store) {
	c.Logf("the network loses the messages of region %d to and from %v", id, s)
	c.Drop = func(m *machine.Message) bool {
		return m.Region == id && (m.To.StoreId == s.ID || m.From.StoreId == s.ID)
	}
}
