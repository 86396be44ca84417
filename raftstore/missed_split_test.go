package raftstore_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/sim/disk"
)

// missSplit splits at "m" while store 3 is away. Store 3 then skips the split by a snapshot.
func (m *manual) missSplit() {
	first, third := m.nodes[0], m.nodes[2]
	require.Equal(m.t, answer{given: true}, *m.putTo("a", "left"))
	m.tick(3)
	m.cut[3] = true
	m.split(first, first.store.Regions()[0], "m")
	m.tick(3)
	for i := range 64 {
		require.Equal(m.t, answer{given: true}, *m.putTo(fmt.Sprintf("z%02d", i), strings.Repeat("z", 300)))
		if i%8 == 7 {
			require.NoError(m.t, first.engine.Flush(m.t.Context()))
			m.tick(10)
		}
	}
	m.cut[3] = false
	m.await("the old region on store 3", func() bool { return third.shape() == "[m,)@2 " })
}

// The new region has two replicas, and loses one before it has committed anything.
func TestANewRegionElectsALeaderAlthoughAMajorityMissedTheSplit(t *testing.T) {
	for name, lost := range map[string]func(*eraftpb.Message) bool{
		"it had no leader":                func(*eraftpb.Message) bool { return true },
		"its leader reached the newcomer": func(m *eraftpb.Message) bool { return m.GetMsgType() == eraftpb.MessageType_MsgAppend },
	} {
		t.Run(name, func(t *testing.T) {
			m := newSplitting(t, 3).withSnapshots().boot()
			second, third := m.nodes[1], m.nodes[2]
			m.lost = func(r *raft_serverpb.RaftMessage) bool { return r.RegionId > 1 && lost(r.Message) }
			m.onOffer = func(r *raft_serverpb.RaftMessage) error {
				if r.RegionId > 1 {
					return errors.New("not yet")
				}
				return nil
			}
			m.missSplit()
			m.tick(6)

			m.cut[1], m.lost, m.onOffer = true, nil, nil
			m.await("a leader of the new region", func() bool { return second.leads("a") || third.leads("a") })
			m.tick(5)
			require.Equal(t, "left", engineGet(t, third.engine, "a"))
			require.Equal(t, dumpRegion(t, second.engine), dumpRegion(t, third.engine))
		})
	}
}

// Store 2 acknowledges a write of the new region, and is restored from a copy without that region.
// With its vote, store 3 would lead without the write.
func TestARestoredStoreTakesNoReplicaFromACandidate(t *testing.T) {
	m := newSplitting(t, 3).withSnapshots().start()
	first, second, third := m.nodes[0], m.nodes[1], m.nodes[2]
	old := m.copyDisk(second)
	for _, n := range m.nodes {
		require.NoError(t, n.store.Bootstrap(firstRegion(3), n.id == 1))
	}
	m.run()
	m.lost = func(r *raft_serverpb.RaftMessage) bool { return r.RegionId > 1 && r.ToPeer.StoreId == 3 }
	m.split(first, first.store.Regions()[0], "m")
	m.tick(3)
	require.Equal(t, answer{given: true}, *m.putTo("a", "acknowledged"))

	m.cut[1], m.lost = true, nil
	m.adjust = func(o *raftstore.Options) { o.Restored = true }
	m.setBack(second, old)
	m.tick(300)
	require.False(t, second.leads("a") || third.leads("a"))
	m.cut[1] = false
	m.await("the write on store 3", func() bool { return engineGet(t, third.engine, "a") == "acknowledged" })
}

// missWrites lets the new region take writes while store 3, which missed the split, gets no
// snapshot of it. It returns the new region's id.
func (m *manual) missWrites() uint64 {
	m.onOffer = func(r *raft_serverpb.RaftMessage) error {
		if r.RegionId > 1 && r.ToPeer.StoreId == 3 {
			return errors.New("not yet")
		}
		return nil
	}
	m.missSplit()
	require.Equal(m.t, answer{given: true}, *m.putTo("b", "committed"))
	m.tick(4)
	require.Equal(m.t, answer{given: true}, *m.putTo("c", "last")) // the followers do not learn of this commit
	m.cut[1], m.onOffer = true, nil
	return m.nodes[0].store.RegionFor([]byte("a")).Id
}

func (m *manual) requireWrites(n *manualNode) {
	m.t.Helper()
	m.await("the last write", func() bool { return engineGet(m.t, n.engine, "c") == "last" })
	require.Equal(m.t, "left", engineGet(m.t, n.engine, "a"))
	require.Equal(m.t, "committed", engineGet(m.t, n.engine, "b"))
}

func TestARegionWithWritesElectsALeaderAlthoughAStoreMissedTheSplit(t *testing.T) {
	for name, stores := range map[string]int{"one of three fails": 3, "two of five fail": 5} {
		t.Run(name, func(t *testing.T) {
			m := newSplitting(t, stores).withSnapshots().boot()
			id := m.missWrites()
			m.cut[5] = true
			failed := m.now
			m.await("a leader of the new region", func() bool { return m.nodes[1].leads("a") || stores == 5 && m.nodes[3].leads("a") })
			timeout := time.Duration(m.config.ElectionTicksMax) * m.config.TickInterval.Std()
			require.Less(t, m.now.Sub(failed), 10*timeout, "the newcomer of the failed leader does not wait to expire")
			require.Equal(t, answer{given: true}, *m.putTo("d", "after"))
			m.requireWrites(m.nodes[2])

			m.cut[1], m.cut[5] = false, false
			m.await("the failed store", func() bool { return engineGet(t, m.nodes[0].engine, "d") == "after" })
			for _, n := range m.nodes {
				require.Empty(t, n.statusOf(id).Quarantined)
			}
		})
	}
}

// Store 3 acknowledges a write that store 2 lacks, and then loses its replica. With a replica from
// store 2, its vote would elect a leader without the write.
func TestAStoreThatLostItsReplicaTakesNoneFromACandidate(t *testing.T) {
	type setting struct {
		*manual
		id     uint64
		before diskCopy // of store 3, without the region
	}
	for name, lose := range map[string]func(setting){
		"its disk is an older copy": func(s setting) {
			s.adjust = func(o *raftstore.Options) { o.Restored = true }
			s.setBack(s.nodes[2], s.before)
		},
		"its disk is an older copy, and the scheduler has not said so yet": func(s setting) {
			s.adjust = func(o *raftstore.Options) { o.Compared = func() bool { return false } }
			s.setBack(s.nodes[2], s.before)
		},
		"its disk was wiped": func(s setting) {
			s.stop(s.nodes[2])
			s.nodes[2].disk = disk.New(9)
			s.remake(s.nodes[2])
			s.adjust = func(o *raftstore.Options) { o.StoreID = 9 } // as every empty directory gets a new id
			require.NoError(s.t, s.open(s.nodes[2]))
		},
		"its replica is quarantined": func(s setting) { s.reopenAsOldCopy(s.nodes[2]) },
		"its replica was destroyed": func(s setting) {
			third := s.nodes[2]
			r := third.regionOf(s.id)
			require.NoError(s.t, third.store.HandleRaftMessage(&raft_serverpb.RaftMessage{
				RegionId: s.id, FromPeer: region.PeerOn(r, 1), ToPeer: region.PeerOn(r, 3), IsTombstone: true,
				RegionEpoch: &metapb.RegionEpoch{ConfVer: r.RegionEpoch.ConfVer + 1},
			}))
			s.await("the end of its log", func() bool { return len(third.log.Regions()) == 1 })
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newSplitting(t, 3).withSnapshots().boot()
			second, third := m.nodes[1], m.nodes[2]
			s := setting{manual: m, id: m.missWrites(), before: m.copyDisk(third)}
			m.cut[1] = false
			m.requireWrites(third)
			m.cut[2] = true
			require.Equal(t, answer{given: true}, *m.putTo("d", "acknowledged"))
			m.tick(4)

			m.cut[1], m.cut[2] = true, true
			lose(s)
			m.cut[2] = false
			m.tick(400)
			require.False(t, second.leads("a") || third.leads("a"))
			m.cut[1] = false
			m.await("the write on store 2", func() bool { return engineGet(t, second.engine, "d") == "acknowledged" })
		})
	}
}

// The candidate's own disk may lack acknowledged writes until the scheduler has compared it.
func TestACandidateSuppliesNoReplicaUntilItsDiskIsCompared(t *testing.T) {
	m := newSplitting(t, 3).withSnapshots()
	compared := false
	m.adjust = func(o *raftstore.Options) {
		if o.StoreID == 2 {
			o.Compared = func() bool { return compared }
		}
	}
	id := m.boot().missWrites()
	m.tick(400)
	require.Nil(t, m.nodes[2].regionOf(id))
	compared = true
	m.requireWrites(m.nodes[2])
}

// The candidate's snapshot arrives at a store that can no longer vouch for its disk.
func TestALateSnapshotOfACandidateIsNotTaken(t *testing.T) {
	m := newSplitting(t, 3).withSnapshots()
	compared := true
	m.adjust = func(o *raftstore.Options) {
		if o.StoreID == 3 {
			o.Compared = func() bool { return compared }
		}
	}
	id := m.boot().missWrites()
	m.onOffer = func(r *raft_serverpb.RaftMessage) error {
		compared = compared && r.RegionId != id
		return nil
	}
	m.await("the snapshot", func() bool { return !compared })
	require.Nil(t, m.nodes[2].regionOf(id))
	require.False(t, m.nodes[2].store.Reserves(id))
}

// Store 1 still leads the term of the candidate's snapshot, and reaches store 3 right after it.
func TestACandidatesSnapshotDoesNotMakeItTheLeader(t *testing.T) {
	m := newSplitting(t, 3).withSnapshots().boot()
	id, third := m.missWrites(), m.nodes[2]
	var term uint64
	m.onOffer = func(r *raft_serverpb.RaftMessage) error {
		if r.RegionId == id {
			term, m.lost = r.Message.Term, func(*raft_serverpb.RaftMessage) bool { return true }
		}
		return nil
	}
	m.await("the replica", func() bool { return third.regionOf(id) != nil })
	require.Zero(t, third.statusOf(id).Leader)

	from, to := region.PeerOn(third.regionOf(id), 1), region.PeerOn(third.regionOf(id), 3)
	require.NoError(t, third.store.HandleRaftMessage(&raft_serverpb.RaftMessage{
		RegionId: id, FromPeer: from, ToPeer: to, RegionEpoch: third.regionOf(id).RegionEpoch,
		Message: &eraftpb.Message{MsgType: eraftpb.MessageType_MsgHeartbeat, From: from.Id, To: to.Id, Term: term, Context: raft.EncodeRound(1)},
	}))
	m.run()
	require.Equal(t, from.Id, third.statusOf(id).Leader)
}

// The snapshot arrives again after it was installed, as it does if two candidates supply a replica.
func TestACandidatesLateSnapshotDoesNotMakeItTheLeader(t *testing.T) {
	m := newSplitting(t, 3).withSnapshots().boot()
	id, third := m.missWrites(), m.nodes[2]
	var offer *raft_serverpb.RaftMessage
	m.onOffer = func(r *raft_serverpb.RaftMessage) error {
		if r.RegionId == id {
			offer, m.lost = clone(r), func(*raft_serverpb.RaftMessage) bool { return true }
		}
		return nil
	}
	m.await("the replica", func() bool { return third.regionOf(id) != nil })
	_, err := third.store.AcceptSnapshot(t.Context(), offer)
	require.ErrorAs(t, err, new(*raftstore.SnapshotRefused))
	m.run()
	require.Zero(t, third.statusOf(id).Leader)
}
