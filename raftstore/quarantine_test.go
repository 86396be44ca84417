package raftstore_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// loseLog lets a replica find out that its log lacks what it had acknowledged.
func (m *manual) loseLog(id uint64, n *manualNode) {
	m.t.Helper()
	m.claimLongerLog(id, m.leader(id), n)
	require.NotEmpty(m.t, n.statusOf(id).Quarantined)
}

// claimLongerLog sends a replica a heartbeat whose commit index is beyond its log.
func (m *manual) claimLongerLog(id uint64, leader, n *manualNode) {
	from, to := region.PeerOn(n.regionOf(id), leader.id), region.PeerOn(n.regionOf(id), n.id)
	_ = n.store.HandleRaftMessage(&raft_serverpb.RaftMessage{
		RegionId: id, FromPeer: from, ToPeer: to, RegionEpoch: n.regionOf(id).RegionEpoch,
		Message: &eraftpb.Message{
			MsgType: eraftpb.MessageType_MsgHeartbeat, From: from.Id, To: to.Id,
			Term: n.statusOf(id).Term, Commit: n.statusOf(id).Last + 9, Context: raft.EncodeRound(1),
		},
	})
	m.run()
}

// stop closes a store. What its engine has not flushed is gone.
func (m *manual) stop(n *manualNode) {
	m.t.Helper()
	require.NoError(m.t, n.store.Close(m.t.Context()))
	require.NoError(m.t, n.log.Close())
	n.store = nil
	n.disk.Crash(1)
	n.engine.Engine = n.engine.Crash(nil)
}

// forget has a stopped store's disk forget a region's log behind an index.
func (m *manual) forget(n *manualNode, id, last uint64) {
	m.t.Helper()
	logs, err := logstore.Open(n.disk, "log", logstore.Options{SegmentBytes: 64 << 10, Go: func(f func()) { f() }})
	require.NoError(m.t, err)
	log, _ := logs.Region(id)
	require.Greater(m.t, log.LastIndex(), last)
	tail, err := log.Entries(last, last+1, 0)
	require.NoError(m.t, err)
	hard, group := log.HardState(), &logstore.Group{}
	hard.Commit = min(hard.Commit, last)
	group.Append(id, tail)
	group.SetHardState(id, &hard)
	require.NoError(m.t, logs.Write(group))
	require.NoError(m.t, logs.Close())
}

// replaceOn has a region's replica on a store replaced there, by the peer with the
// given id.
func (m *manual) replaceOn(n *manualNode, id, by uint64) {
	m.t.Helper()
	leader := m.leader(id)
	if old := region.PeerOn(leader.regionOf(id), n.id); old != nil {
		a := leader.adminFor(leader.refOf(id), changePeer(removePeer, old.Id, n.id))
		m.tick(10)
		require.NoError(m.t, a.err)
	}
	leader.adminFor(leader.refOf(id), changePeer(addLearner, by, n.id))
	m.await("the successor has caught up", func() bool {
		now := n.statusOf(id)
		return now != nil && now.Peer == by && now.Quarantined == "" && now.Applied == m.leader(id).statusOf(id).Applied
	})
}

func TestAReplicaThatMissedTheFarewellGoes(t *testing.T) {
	for _, sick := range []bool{false, true} {
		m := newManual(t, 3).withDirectory()
		m.config.StalePeerAfter = 20 * m.config.TickInterval
		m.bootOn(3)
		if sick {
			m.loseLog(1, m.nodes[2])
		}
		m.cut[3] = true
		m.change(m.nodes[0], removePeer, region.PeerOn(m.nodes[0].region(), 3).Id, 3)
		m.tick(100)
		m.cut[3] = false
		m.tick(200)
		require.Empty(t, m.nodes[2].store.Status().Regions, "out of service: %v", sick)
	}
}

// A quarantined replica also repeats a split that a crash has undone, and the new regions are healthy.
func TestARegionSplitOffAReplicaOutOfServiceSurvivesACrash(t *testing.T) {
	for _, sick := range []bool{false, true} {
		m := newSplitting(t, 3).withSnapshots().boot()
		require.Equal(t, answer{given: true}, *m.putTo("a", "before"))
		m.split(m.nodes[0], m.nodes[0].store.Regions()[0], "m")
		m.tick(5)
		third := m.nodes[2]
		child := third.store.RegionFor([]byte("a")).Id
		if sick {
			m.loseLog(1, third)
		}
		m.stop(third)
		require.NoError(t, m.open(third))
		require.Equal(t, answer{given: true}, *m.putTo("b", "after"))
		m.tick(10)
		require.NotNil(t, third.statusOf(child), "out of service: %v", sick)
		require.Equal(t, "before", engineGet(t, third.engine, "a"))
		require.Equal(t, "after", engineGet(t, third.engine, "b"))
		require.Equal(t, sick, third.statusOf(1).Quarantined != "")
	}
}

// The file of a snapshot is damaged before it is installed. The replica goes, with all
// that is left of it and of the snapshot, and its successor comes. Other regions of the
// store are not touched.
func TestAReplicaThatCannotBeInstalledIsReplaced(t *testing.T) {
	for name, c := range map[string]struct{ first, narrower, restarted bool }{
		"at once":                         {},
		"after a restart":                 {restarted: true},
		"narrower":                        {narrower: true},
		"narrower, after a restart":       {narrower: true, restarted: true},
		"a first snapshot":                {first: true},
		"a first snapshot, and a restart": {first: true, restarted: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := newSplitting(t, 3).withSnapshots().boot()
			third := m.nodes[2]
			m.split(m.nodes[0], m.nodes[0].store.Regions()[0], "a")
			m.run()
			require.Equal(t, answer{given: true}, *m.putTo("A", "a neighbour's"))
			require.Equal(t, answer{given: true}, *m.putTo("aa", "old"))
			require.Equal(t, answer{given: true}, *m.putTo("zz", "old"))
			m.tick(3)
			self := uint64(103)
			if c.first {
				m.nodes[0].adminFor(m.nodes[0].refOf(1), changePeer(removePeer, self, 3))
				m.await("gone", func() bool { return third.statusOf(1) == nil })
				require.NoError(t, third.engine.Flush(t.Context()))
				m.tick(10)
				self = 145
			}
			m.missMuch(64, 300)
			if c.narrower {
				m.split(m.nodes[0], m.nodes[0].regionOf(1), "b") // region 1 keeps the right part
				m.tick(3)
			}
			if c.first {
				m.nodes[0].adminFor(m.nodes[0].refOf(1), changePeer(addLearner, self, 3))
			}
			m.cut[3], third.idles = false, true // nothing is installed yet
			var file string
			m.await("a snapshot of region 1 has arrived", func() bool {
				for _, f := range third.snapshots.Status().Files {
					if f.Key.Region == 1 && f.Received {
						file = f.Name
						require.NoError(t, third.disk.Flip("snap/"+f.Name, f.Bytes/2, 3))
					}
				}
				return file != ""
			})
			m.tick(2)
			if c.restarted {
				m.restart(third, false)
			}
			third.idles = false
			m.tick(30)
			require.NotEmpty(t, third.statusOf(1).Quarantined)
			if c.restarted && c.narrower {
				m.restart(third, false)
			}
			m.replaceOn(third, 1, 345)
			m.tick(20)
			require.Equal(t, "a neighbour's", engineGet(t, third.engine, "A"))
			require.Equal(t, "old", engineGet(t, third.engine, "zz"))
			m.await("the same rows", func() bool {
				return fmt.Sprint(dumpRegion(t, m.nodes[0].engine)) == fmt.Sprint(dumpRegion(t, third.engine))
			})
			m.restart(third, true)
			m.tick(30)
			require.Equal(t, dumpRegion(t, m.nodes[0].engine), dumpRegion(t, third.engine))
		})
	}
}

// One replica of a merge's source is quarantined. If it has all committed entries, its rows
// are correct and are merged. Otherwise the target's replica there is quarantined too, and
// both are replaced.
func TestAMergeMeetsASourceOutOfService(t *testing.T) {
	for _, lost := range []bool{false, true} {
		t.Run(fmt.Sprintf("its log has lost entries: %v", lost), func(t *testing.T) {
			m := newManual(t, 3).withSnapshots().bootPair(1)
			third := m.nodes[2]
			m.mustWrite(source, "a", "1")
			m.mustWrite(source, "b", "2")
			m.tick(5)
			if lost {
				last := third.statusOf(source).Last
				m.stop(third)
				m.forget(third, source, last-1)
				require.NoError(t, m.open(third))
				m.await("it finds out", func() bool { return third.statusOf(source).Quarantined != "" })
			} else {
				m.loseLog(source, third)
			}
			m.merge(source, target)
			m.await("the merge", func() bool { return m.nodes[0].statusOf(source) == nil && m.nodes[1].statusOf(source) == nil })
			m.mustWrite(target, "a", "3")
			m.tick(5)
			if !lost {
				require.Nil(t, third.statusOf(source))
				require.Empty(t, third.statusOf(target).Quarantined)
				require.Equal(t, dumpRegion(t, m.nodes[0].engine), dumpRegion(t, third.engine))
				return
			}
			require.Contains(t, third.statusOf(target).Quarantined, "region 1, which it would take over")
			m.restart(third, false)
			m.tick(10)
			require.Contains(t, third.statusOf(target).Quarantined, "region 1, which it would take over")
			m.replaceOn(third, target, 345)
			require.Nil(t, third.statusOf(source))
			require.Equal(t, dumpRegion(t, m.nodes[0].engine), dumpRegion(t, third.engine))
		})
	}
}

// The scheduler's checker relies on this: a transfer ends the wait.
func TestAMergeWaitsWhileTheTargetLeadsBesideAQuarantinedSource(t *testing.T) {
	m := newManual(t, 3).withSnapshots().bootPair(3)
	third := m.nodes[2]
	m.mustWrite(source, "a", "1")
	m.tick(5)
	m.loseLog(source, third)
	m.begin(source, target)
	m.tick(50)
	require.EqualValues(t, target, m.nodes[0].statusOf(source).MergesInto)
	third.adminFor(third.refOf(target), transferTo(201, 1))
	m.await("the merge", func() bool { return m.nodes[0].statusOf(source) == nil && m.nodes[1].statusOf(source) == nil })
	m.mustWrite(target, "a", "2")
}

// A target's replica gets a merge by the log after its source was destroyed to make
// room for a snapshot that never came.
func TestATargetWithoutItsSourceIsReplaced(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		m := newManual(t, 3).withSnapshots().bootPair(1)
		third := m.nodes[2]
		m.mustWrite(source, "a", "v")
		m.mustWrite(target, "z", "v")
		m.tick(3)
		m.cut[3] = true
		m.nodes[1].idles = true // its engine flushes nothing, so it keeps its log
		m.merge(source, target)
		m.await("the merge", func() bool { return m.nodes[0].statusOf(source) == nil && m.nodes[1].statusOf(source) == nil })
		had, _ := third.log.Region(target)
		for i, cut := 0, false; !cut; i++ {
			m.mustWrite(target, fmt.Sprintf("z%03d", i), strings.Repeat("z", 100))
			if i%8 == 7 {
				require.NoError(t, m.nodes[0].engine.Flush(t.Context()))
				m.tick(10)
			}
			log, _ := m.nodes[0].log.Region(target)
			cut = log.FirstIndex() > had.LastIndex()+1
		}
		m.onOffer = func(*raft_serverpb.RaftMessage) error {
			if third.statusOf(source) == nil {
				return errors.New("the network is gone")
			}
			return nil
		}
		m.cut[3] = false
		m.await("room for the snapshot", func() bool { return third.statusOf(source) == nil })
		m.nodes[0].adminFor(m.nodes[0].refOf(target), transferTo(202, 2))
		m.await("out of service", func() bool { return third.statusOf(target).Quarantined != "" })
		m.onOffer, m.nodes[1].idles = nil, false
		if restarted {
			m.restart(third, false)
			m.tick(10)
		}
		m.replaceOn(third, target, 245)
		require.Equal(t, dumpRegion(t, m.nodes[0].engine), dumpRegion(t, third.engine))
	}
}

// A replica that a merge has left behind goes, whatever else waits on the store: here the
// log of a region whose split comes from nowhere any more.
func TestAReplicaThatAMergeLeftBehindGoesBesideALogThatRests(t *testing.T) {
	m := newManual(t, 3).withSnapshots().withDirectory().bootPair(1)
	third := m.nodes[2]
	m.mustWrite(source, "a", "v")
	m.mustWrite(target, "z", "v")
	m.tick(3)
	m.cut[3] = true
	m.stop(third)
	logs, err := logstore.Open(third.disk, "log", logstore.Options{SegmentBytes: 64 << 10, Go: func(f func()) { f() }})
	require.NoError(t, err)
	group := &logstore.Group{}
	group.Begin(99, keys.InitialIndex, keys.InitialTerm)
	group.SetHardState(99, &eraftpb.HardState{Term: keys.InitialTerm, Commit: keys.InitialIndex})
	require.NoError(t, logs.Write(group))
	require.NoError(t, logs.Close())
	require.NoError(t, m.open(third))

	m.merge(source, target)
	m.await("the merge", func() bool { return m.nodes[0].statusOf(source) == nil && m.nodes[1].statusOf(source) == nil })
	m.nodes[0].adminFor(m.nodes[0].refOf(target), changePeer(removePeer, 203, 3))
	m.tick(10)
	m.cut[3] = false
	m.await("both are gone", func() bool { return len(third.log.Regions()) == 1 })
	require.Equal(t, []uint64{99}, third.log.Regions(), "somebody may count on it")
	require.Empty(t, third.store.Regions())
}
