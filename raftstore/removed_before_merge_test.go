package raftstore_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// A replica that missed its removal has no leader to ask once its region is merged, so the
// stores that applied the merge notify it. Until then it keeps the target off its store.
func TestAReplicaThatWasRemovedBeforeAMergeGoes(t *testing.T) {
	m := newManual(t, 3)
	m.config.StalePeerAfter = 50 * m.config.TickInterval
	m.bootPair(1)
	first, second, third := m.nodes[0], m.nodes[1], m.nodes[2]
	m.mustWrite(source, "a", "1")
	m.mustWrite(target, "z", "1")
	m.cut[3] = true
	for _, id := range []uint64{source, target} {
		gone := region.PeerOn(first.regionOf(id), 3)
		a := first.adminFor(first.refOf(id), changePeer(removePeer, gone.Id, 3))
		m.await("the removal", func() bool { return a.given })
		require.NoError(t, a.err)
	}
	m.begin(source, target)
	m.await("the merge", func() bool { return first.statusOf(source) == nil && second.statusOf(source) == nil })
	require.NotNil(t, third.statusOf(source))
	delete(m.cut, 3)
	m.await("the end of both replicas", func() bool { return third.statusOf(source) == nil && third.statusOf(target) == nil })
	require.Empty(t, third.store.Regions())
	require.NoError(t, third.failed)
}

// Such a replica does not wait for its own doubts, a minute later, when what has its keys now
// is to have a replica on its store.
func TestAReplicaThatWasRemovedBeforeAMergeMakesRoom(t *testing.T) {
	m := newManual(t, 3).withSnapshots()
	m.bootPair(1)
	first, third := m.nodes[0], m.nodes[2]
	m.mustWrite(source, "a", "1")
	m.mustWrite(target, "z", "1")
	change := func(id uint64, what *raft_cmdpb.AdminRequest) {
		t.Helper()
		a := first.adminFor(first.refOf(id), what)
		m.await("the change", func() bool { return a.given })
		require.NoError(t, a.err)
	}
	old := region.PeerOn(first.regionOf(source), 3)
	change(source, changePeers(changePeer(addLearner, old.Id, 3).ChangePeer)) // a learner starts no election
	m.await("its demotion", func() bool { return region.PeerOn(third.regionOf(source), 3).Role == metapb.PeerRole_Learner })
	m.lost = func(r *raft_serverpb.RaftMessage) bool { return r.RegionId == source && r.ToPeer.StoreId == 3 }
	change(source, changePeer(removePeer, old.Id, 3))
	change(target, changePeer(removePeer, region.PeerOn(first.regionOf(target), 3).Id, 3))
	m.await("the end of the target's replica", func() bool { return third.statusOf(target) == nil && len(third.log.Regions()) == 1 })
	m.begin(source, target)
	m.await("the merge", func() bool { return first.statusOf(source) == nil && m.nodes[1].statusOf(source) == nil })
	require.NotNil(t, third.statusOf(source))
	m.lost = nil
	change(target, changePeer(addLearner, 777, 3))
	m.await("the new replica", func() bool { return third.regionOf(target) != nil })
	require.Nil(t, third.statusOf(source))
	require.NoError(t, third.failed)
}
