package raftstore_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// withDirectory gives the stores a scheduler that knows what the leaders know.
func (m *manual) withDirectory() *manual {
	m.ids = &idSource{find: func(id uint64) (*metapb.Region, *metapb.Peer) {
		for _, n := range m.nodes {
			if n.store == nil {
				continue
			}
			for _, r := range n.store.Status().Regions {
				if r.ID == id && r.Leads {
					return n.region(), region.PeerOn(n.region(), n.id)
				}
			}
		}
		return nil, nil
	}}
	return m
}

// rows counts what an engine holds of clients' data.
func rows(t *testing.T, e engine.Engine) (n int) {
	view := e.Snapshot()
	defer view.Close()
	for _, cf := range engine.CFs {
		if cf == engine.Local {
			continue
		}
		it := view.Iterator(cf, engine.IterOptions{})
		for ok := it.First(); ok; ok = it.Next() {
			n++
		}
		require.NoError(t, it.Err())
		require.NoError(t, it.Close())
	}
	return n
}

// states says which states of region 1 an engine holds.
func states(t *testing.T, e engine.Engine) (local *raft_serverpb.RegionLocalState, applied bool) {
	view := e.Snapshot()
	defer view.Close()
	value, found, err := view.Get(engine.Local, keys.RegionStateKey(1))
	require.NoError(t, err)
	if found {
		local, err = apply.DecodeRegionState(value)
		require.NoError(t, err)
	}
	_, applied, err = view.Get(engine.Local, keys.ApplyStateKey(1))
	require.NoError(t, err)
	return local, applied
}

// isDestroyed reports whether a store has nothing left of region 1 but its tombstone.
func (n *manualNode) isDestroyed(t *testing.T) bool {
	local, applied := states(t, n.engine)
	return len(n.store.Status().Regions) == 0 && len(n.store.Regions()) == 0 && len(n.log.Regions()) == 0 &&
		local.GetState() == raft_serverpb.PeerState_Tombstone && !applied && rows(t, n.engine) == 0
}

func TestARemovedReplicaIsDestroyedAndMayComeBackAsAnother(t *testing.T) {
	m := newManual(t, 3).withSnapshots()
	m.config.LogGCInterval = 30 * m.config.TickInterval
	m.bootOn(3)
	first, third := m.nodes[0], m.nodes[2]
	old := region.PeerOn(first.region(), 3)
	for i := range 9 {
		w := &raftstore.Write{}
		for j := range 1000 {
			w.Ops = append(w.Ops, engine.Op{CF: engine.Raw, Key: []byte(fmt.Sprintf("key-%d-%04d", i, j)), Value: []byte("v")})
		}
		a := first.submit(w)
		m.run()
		require.Equal(t, answer{given: true}, *a)
	}
	m.tick(3)
	require.Equal(t, 9000, rows(t, third.engine))

	m.change(first, removePeer, old.Id, 3)
	require.Equal(t, 0, rows(t, third.engine))
	local, applied := states(t, third.engine)
	require.Equal(t, raft_serverpb.PeerState_Tombstone, local.State)
	require.Equal(t, old.Id, region.PeerOn(local.Region, 3).Id)
	require.False(t, applied)
	require.ErrorAs(t, third.submit(put("k", "v")).err, new(*region.NotFound))
	require.Len(t, third.log.Regions(), 1, "until the engine has the tombstone durable")

	early := first.admin(changePeer(addLearner, 145, 3))
	m.run()
	require.NoError(t, early.err)
	require.Empty(t, third.store.Status().Regions, "the log of the earlier peer is in the way")
	m.tick(120)
	require.Len(t, third.store.Status().Regions, 1)
	require.EqualValues(t, 145, third.status().Peer)
	require.Equal(t, 9000, rows(t, third.engine), "by snapshot")

	m.change(first, removePeer, 145, 3)
	m.tick(120)
	require.True(t, third.isDestroyed(t))
	for _, id := range []uint64{old.Id, 145} { // no scheduler gives an id twice
		m.change(first, addLearner, id, 3)
		m.tick(60)
		require.True(t, third.isDestroyed(t), "peer %d was here and does not come back", id)
		m.change(first, removePeer, id, 3)
	}
}

// A leader that removes the other voter of two must not lose power before it knows
// that it may go on alone (S16): the other one stays until then.
func TestS16OfTwoTheRemovedOneStaysUntilTheOtherCanGoOnAlone(t *testing.T) {
	for seed := range uint64(3) {
		for ticks := range 6 {
			what := fmt.Sprintf("power cut after %d ticks, seed %d", ticks, seed)
			m := newManual(t, 2).withDirectory().bootOn(2)
			first, second := m.nodes[0], m.nodes[1]
			other := region.PeerOn(first.region(), 2)
			m.write(first, "k", "v")
			a := first.admin(changePeer(removePeer, other.Id, 2))
			for !a.given {
				m.step()
			}
			require.NoError(t, a.err)
			require.Len(t, second.store.Status().Regions, 1, "it was not told yet")
			m.tick(ticks)

			// All that was not synced is lost, the commit index and the engine with it.
			m.powerCut(first, seed)
			m.tick(100)
			require.True(t, first.status().Leads, "%s: with the other one's vote, or alone", what)
			m.write(first, "k", "w")
			require.Len(t, first.region().Peers, 1, "the change was committed")
			m.tick(100)
			require.True(t, second.isDestroyed(t), what)
			m.powerCut(first, seed)
			m.tick(100)
			require.True(t, first.status().Leads, "alone")
		}
	}
}

// A replica that is the first to apply its own removal still votes: the group may need it.
func TestS16ARemovedReplicaThatKnowsItStillVotes(t *testing.T) {
	for seed := range uint64(4) {
		m := newManual(t, 2).withDirectory().bootOn(2)
		first, second := m.nodes[0], m.nodes[1]
		m.write(first, "k", "v")
		first.lags = true
		a := first.admin(changePeer(removePeer, region.PeerOn(first.region(), 2).Id, 2))
		m.tick(5)
		require.False(t, a.given)
		require.Len(t, second.region().Peers, 1, "it has applied its removal")
		require.Len(t, second.store.Status().Regions, 1, "and is still there")

		first.lags = false
		m.powerCut(first, seed)
		m.tick(200)
		require.True(t, first.status().Leads, "seed %d", seed)
		require.Len(t, first.region().Peers, 1)
		m.tick(100)
		require.True(t, second.isDestroyed(t), "seed %d", seed)
	}
}

// powerCut cuts the power of a store and starts it again.
func (m *manual) powerCut(n *manualNode, seed uint64) {
	m.t.Helper()
	require.NoError(m.t, n.store.Close(context.Background()))
	_ = n.log.Close() // its disk may be gone
	n.disk.Crash(seed)
	n.disk.CutAt(0)
	n.engine.Engine = n.engine.Crash(rand.New(rand.NewPCG(seed, 77)))
	n.store, n.wrap = nil, nil
	require.NoError(m.t, m.open(n))
}

// A replica that did not hear the farewell asks, and is destroyed.
func TestAStaleReplicaAsksAndIsDestroyed(t *testing.T) {
	m := newManual(t, 3).withDirectory().bootOn(3)
	first, third := m.nodes[0], m.nodes[2]
	m.write(first, "k", "v")
	m.cut[3] = true
	m.change(first, removePeer, region.PeerOn(first.region(), 3).Id, 3)
	m.tick(100)
	m.cut[3] = false
	m.tick(100)
	require.Len(t, third.store.Status().Regions, 0, "its campaign is answered with a tombstone")

	m = newManual(t, 3).withDirectory()
	m.config.StalePeerAfter = 500 * m.config.TickInterval
	m.bootOn(3)
	first, third = m.nodes[0], m.nodes[2]
	m.lost = func(r *raft_serverpb.RaftMessage) bool {
		return r.FromPeer.StoreId == 3 && r.ExtraMsg == nil || r.IsTombstone
	}
	m.change(first, removePeer, region.PeerOn(first.region(), 3).Id, 3)
	m.tick(100)
	m.lost = func(r *raft_serverpb.RaftMessage) bool { return r.FromPeer.StoreId == 3 && r.ExtraMsg == nil }
	m.tick(100)
	require.Len(t, third.store.Status().Regions, 1, "nobody hears it, so nobody tells it")
	m.tick(600)
	require.True(t, third.isDestroyed(t))
}

// What is not meant for this peer, or is about the past, does not end it.
func TestFarewellsThatAreNotMeantAreIgnored(t *testing.T) {
	m := newManual(t, 3).bootOn(3)
	second := m.nodes[1]
	self := region.PeerOn(second.region(), 2)
	from := region.PeerOn(second.region(), 1)
	for _, c := range []struct {
		to      uint64
		confVer uint64
	}{{self.Id, 0}, {self.Id, 1}, {self.Id + 1000, 1}, {self.Id - 1, 9}} {
		message := &raft_serverpb.RaftMessage{
			RegionId: 1, FromPeer: from, ToPeer: &metapb.Peer{Id: c.to, StoreId: 2}, IsTombstone: true,
			RegionEpoch: &metapb.RegionEpoch{ConfVer: c.confVer, Version: 1},
		}
		_ = second.store.HandleRaftMessage(message)
		m.tick(2)
		require.Len(t, second.store.Status().Regions, 1, "%+v", c)
	}
	message := &raft_serverpb.RaftMessage{
		RegionId: 9, FromPeer: from, ToPeer: self, IsTombstone: true,
	}
	require.ErrorAs(t, second.store.HandleRaftMessage(message), new(*region.NotFound))
}

// A crash between every two steps of a destruction: afterwards the replica is there whole
// or destroyed permanently, and in the end it is gone.
func TestCrashBetweenEveryTwoStepsOfADestruction(t *testing.T) {
	places := destroyAt(t, nowhere, 0)
	t.Logf("%d changes of the disk, %d batches", places.changes, places.batches)
	require.GreaterOrEqual(t, places.batches, 3)
	for seed := range uint64(3) {
		for change := 1; change <= places.changes; change++ {
			destroyAt(t, place{changes: change}, seed)
		}
		for batch := 1; batch <= places.batches; batch++ {
			destroyAt(t, place{batches: batch}, seed)
		}
	}
}

func destroyAt(t *testing.T, at place, seed uint64) (places place) {
	what := fmt.Sprintf("crash at %+v, seed %d", at, seed)
	m := newManual(t, 3).withDirectory()
	m.config.StalePeerAfter = 20 * m.config.TickInterval
	third := m.nodes[2]
	e := &crashingEngine{node: third}
	third.wrap = func(inner engine.Engine) engine.Engine {
		e.hookedEngine = third.engine
		return e
	}
	m.bootOn(3)
	for i := range 20 {
		m.write(m.nodes[0], key(i), "v")
	}
	m.tick(3)
	require.NoError(t, third.engine.Flush(context.Background())) // what follows is what may be lost
	before := place{changes: int(third.disk.Changes()), batches: e.count}
	if at.changes > 0 {
		third.disk.CutAt(uint64(before.changes + at.changes))
	}
	if at.batches > 0 {
		e.limit = before.batches + at.batches
	}
	m.change(m.nodes[0], removePeer, region.PeerOn(m.nodes[0].region(), 3).Id, 3)
	m.tick(100)
	places = place{changes: int(third.disk.Changes()) - before.changes, batches: e.count - before.batches}
	if at == nowhere {
		require.True(t, third.isDestroyed(t))
		return places
	}
	m.powerCut(third, seed)
	if local, _ := states(t, third.engine); local.GetState() != raft_serverpb.PeerState_Tombstone {
		require.Len(t, third.store.Status().Regions, 1, what)
	} else {
		require.Zero(t, rows(t, third.engine), what)
	}
	m.tick(300)
	require.True(t, third.isDestroyed(t), what)
	m.write(m.nodes[0], "after", "1")
	return places
}

// A replica may apply its own removal and stop before it is notified. It restarts as a non-
// member that waits and still votes.
func TestARemovedReplicaThatWasNotToldSurvivesARestart(t *testing.T) {
	m := newManual(t, 3).withSnapshots().boot()
	m.withDirectory()
	first, third := m.nodes[0], m.nodes[2]
	m.write(first, "k", "v")
	first.lags = true // its farewell waits until it has applied the change
	first.admin(changePeer(removePeer, 103, 3))
	m.run()
	first.submit(put("k", "w")) // tells what is committed
	m.run()
	require.Nil(t, region.PeerOn(third.region(), 3))

	require.NoError(t, third.store.Close(t.Context()))
	require.NoError(t, third.log.Close())
	third.store = nil
	require.NoError(t, m.open(third))
	require.EqualValues(t, 103, third.status().Peer)
	require.Nil(t, region.PeerOn(third.region(), 3))
	first.lags = false
	m.tick(50)
	require.NoError(t, third.engine.Flush(t.Context()))
	m.tick(50)
	require.True(t, third.isDestroyed(t))
}

// The last two logs go one after the other, the second while the first is being destroyed.
func TestAStoreThatLosesItsLastRegionsSaysSo(t *testing.T) {
	m, emptied := newManual(t, 3), 0
	m.adjust = func(o *raftstore.Options) {
		if o.StoreID == 3 {
			o.Emptied = func() error { emptied++; return nil }
		}
	}
	m.bootPair(1)
	m.tick(5)
	third := m.nodes[2]
	third.idles = true // flushes nothing by itself
	for _, id := range []uint64{source, target} {
		m.leader(id).adminFor(m.leader(id).refOf(id), changePeer(removePeer, 100*id+3, 3))
		for range 50 {
			m.now = m.now.Add(m.config.TickInterval.Std())
			m.nodes[0].store.Tick()
			m.nodes[1].store.Tick()
			m.run()
		}
		if id == source {
			require.NoError(t, third.engine.Flush(t.Context()))
		}
	}
	third.store.Tick() // the first end is durable. With m.run() here the test passes
	require.NoError(t, third.engine.Flush(t.Context()))
	third.store.Tick() // and now the second; the log writer is still busy with the first
	m.tick(100)
	require.Empty(t, third.log.Regions())
	require.Equal(t, 1, emptied, "or the next start refuses the empty log")
}

// A replica whose acknowledgement had a split committed counts as a member of the new
// regions. It may be removed before it knows of the split: then it carries that out
// before it goes, or they have no majority.
func TestARemovedReplicaCarriesOutTheSplitItHasAcknowledged(t *testing.T) {
	for name, successor := range map[string]bool{"told by the same leader": false, "told by another one": true} {
		t.Run(name, func(t *testing.T) {
			m := newManual(t, 4).withDirectory()
			m.boot()
			m.tick(3)
			leader, removed := m.nodes[0], m.nodes[1]
			m.cut[3] = true // the only store that is ever lost
			removal := changePeer(eraftpb.ConfChangeType_RemoveNode, region.PeerOn(leader.region(), 2).Id, 2)
			m.refuseChange(leader, removal, "store 3 does not answer")
			known := leader.status().Committed
			m.lost = func(r *raft_serverpb.RaftMessage) bool { // it acknowledges both, and never hears that they are committed
				if r.RegionId == 1 && r.ToPeer.StoreId == 2 && r.Message.GetCommit() > known {
					r.Message.Commit = known
				}
				return false
			}
			split := m.split(leader, leader.region(), "h")
			gone := leader.admin(removal)
			m.run()
			require.Equal(t, answer{given: true}, *split)
			require.True(t, gone.given)
			require.NoError(t, gone.err)
			require.Len(t, removed.store.Regions(), 1)
			if successor {
				leader.admin(transferTo(region.PeerOn(leader.region(), 4).Id, 4))
				m.run()
				require.True(t, m.nodes[3].statusOf(1).Leads)
			}
			m.lost = nil
			m.await("the replica gone", func() bool { return removed.statusOf(1) == nil })
			require.Len(t, removed.store.Regions(), 1, "the new region is here")
			m.await("a leader of the new region", func() bool { return m.putTo("a", "1").given })
		})
	}
}
