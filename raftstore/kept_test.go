package raftstore_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/sim/disk"
)

// diskCopy is a store's disk at one moment.
type diskCopy struct {
	disk   *disk.Disk
	engine *memdb.Engine
}

// copyDisk stops a store for as long as it takes to copy its disk.
func (m *manual) copyDisk(n *manualNode) diskCopy {
	m.t.Helper()
	m.stop(n)
	was := n.engine.Engine
	c := diskCopy{n.disk.Clone(), was.Crash(nil)}
	n.engine.Engine = was.Crash(nil)
	require.NoError(m.t, m.open(n))
	return c
}

func (m *manual) setBack(n *manualNode, to diskCopy) {
	m.t.Helper()
	m.stop(n)
	n.disk, n.engine.Engine = to.disk, to.engine
	require.NoError(m.t, m.open(n))
}

// put writes when there is a leader.
func (m *manual) put(key, value string) {
	m.t.Helper()
	m.await("a leader", func() bool { return m.leader(1) != nil })
	m.mustWrite(1, key, value)
}

// forkOff has the region's replica on store 3 committed a write that the stores 1 and 2
// forget, and go on without.
func (m *manual) forkOff() (third *manualNode) {
	m.t.Helper()
	m.put("k", "old")
	m.tick(5)
	copies := []diskCopy{m.copyDisk(m.nodes[0]), m.copyDisk(m.nodes[1])}
	m.put("k", "new")
	m.tick(5)
	third = m.nodes[2]
	require.Equal(m.t, "new", engineGet(m.t, third.engine, "k"))
	m.put("l", "last")
	m.cut[3] = true
	m.stop(third)
	require.NoError(m.t, m.open(third))
	require.Less(m.t, third.status().Committed, third.status().Last, "a power cut forgets that the last write is committed")
	m.await("it does not lead", func() bool { return !third.status().Leads })
	m.now = m.now.Add(time.Hour)
	for i, c := range copies {
		m.setBack(m.nodes[i], c)
	}
	m.put("j", "another")
	return third
}

// Two of three stores come back from older copies of their disks. The replica on the third
// may hold the only copy of what was acknowledged since: it leaves the group and is kept,
// with its rows, until an operator gives it up.
func TestAReplicaThatAloneHasACommittedWriteIsKept(t *testing.T) {
	m := newManual(t, 3).withSnapshots()
	m.config.StalePeerAfter = 20 * m.config.TickInterval
	m.now = time.Unix(1_800_000_000, 0)
	m.boot()
	third := m.forkOff()
	m.cut[3] = false
	m.await("the fork is found", func() bool { return third.status().Quarantined != "" })
	kept := func(when string) {
		t.Helper()
		require.Contains(t, third.status().Quarantined, "the others have committed another one", when)
		require.True(t, third.status().Kept, when)
		require.EqualValues(t, 103, third.status().Peer, when)
		require.Equal(t, "new", engineGet(t, third.engine, "k"), when)
		require.Equal(t, "last", engineGet(t, third.engine, "l"), when)
	}
	kept("at once")
	m.put("k", "newer")

	// It is removed, and nothing takes its place here.
	m.change(m.leader(1), removePeer, 103, 3)
	m.tick(100)
	kept("after it was removed")
	leader := m.leader(1)
	leader.adminFor(leader.refOf(1), changePeer(addLearner, 203, 3))
	m.tick(100)
	kept("with a successor")
	m.stop(third)
	require.NoError(t, m.open(third))
	m.tick(100)
	kept("after a restart")

	// Until an operator decides.
	discard := func(id uint64) (err error) {
		third.store.SubmitDiscard(id, func(e error) { err = e })
		m.run()
		return err
	}
	require.ErrorAs(t, discard(2), new(*region.NotFound))
	require.NoError(t, discard(1))
	m.await("its successor comes", func() bool {
		now := third.statusOf(1)
		return now != nil && now.Peer == 203 && now.Quarantined == "" && now.Applied == m.leader(1).statusOf(1).Applied
	})
	require.Equal(t, "newer", engineGet(t, third.engine, "k"))
	require.ErrorAs(t, discard(1), new(*peer.NotKept))
}

func TestAStoreReportsItsKeptReplicasAndItsHighestID(t *testing.T) {
	m := newSplitting(t, 3).withSnapshots()
	m.now = time.Unix(1_800_000_000, 0)
	m.boot()
	third := m.forkOff()
	m.cut[3] = false
	m.await("the fork is found", func() bool { return third.status().Kept })
	m.tick(2)

	last := map[uint64]extpb.Replicas{}
	for _, s := range m.ids.stores {
		last[s.StoreId] = extpb.StoreStats(s).Replicas()
	}
	require.Equal(t, extpb.Replicas{HighestID: 103, Kept: []uint64{103}}, last[3])
	require.Empty(t, last[1].Kept)
}
