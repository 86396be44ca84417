package raftstore_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/recovery"
)

// Replicas of an older copy neither vote nor acknowledge, also after another restart, and
// with all the others gone: not until an operator accepts the loss.
func TestAnOlderCopyIsMuted(t *testing.T) {
	m := newManual(t, 3).boot()
	first, second, third := m.nodes[0], m.nodes[1], m.nodes[2]
	a := first.submit(put("k", "before"))
	m.run()
	require.Equal(t, answer{given: true}, *a)

	m.adjust = func(o *raftstore.Options) { o.OldCopy = &recovery.OldCopy{Has: 3, Had: 9} }
	for _, n := range []*manualNode{second, third} {
		m.stop(n)
		require.NoError(t, m.open(n))
		require.Contains(t, n.status().Quarantined, "older copy")
	}
	m.adjust = nil
	b := first.submit(put("k", "alone"))
	m.tick(100)
	require.False(t, b.given && b.err == nil, "nobody has acknowledged it")
	m.stop(second)
	require.NoError(t, m.open(second))
	m.tick(100)
	for _, n := range m.nodes {
		require.False(t, n.status().Leads, "store %d", n.id)
	}

	// Both others are given up, and the second one's copy is accepted.
	report := second.store.PeerReports()[0]
	require.Equal(t, raft_serverpb.PeerState_Unavailable, report.RegionState.State)
	peers := firstRegion(3).Peers
	for range 30 {
		second.store.Recover(&pdpb.RecoveryPlan{ForceLeader: &pdpb.ForceLeader{FailedStores: []uint64{1, 3}, EnterForceLeaders: []uint64{1}}})
		m.tick(3)
	}
	require.True(t, second.store.PeerReports()[0].IsForceLeader)
	for range 3 {
		second.store.Recover(&pdpb.RecoveryPlan{Demotes: []*pdpb.DemoteFailedVoters{{RegionId: 1, FailedVoters: []*metapb.Peer{peers[0], peers[2]}}}})
		m.run()
	}
	require.True(t, second.status().Leads)
	require.Empty(t, second.status().Quarantined)
	require.NotEmpty(t, third.status().Quarantined, "it stays out of service")
	m.stop(second)
	require.NoError(t, m.open(second))
	require.Empty(t, second.status().Quarantined, "what was accepted stays accepted")
}

// reopenAsOldCopy restarts a store, which finds that its disk is an older copy.
func (m *manual) reopenAsOldCopy(n *manualNode) {
	m.t.Helper()
	m.stop(n)
	m.adjust = func(o *raftstore.Options) { o.OldCopy, o.Restored = &recovery.OldCopy{Has: 3, Had: 9}, true }
	require.NoError(m.t, m.open(n))
	m.adjust = nil
}

// force repeats the plan that a store lead a region, for several election time-outs.
func (m *manual) force(n *manualNode, id uint64, lost ...uint64) {
	for range 30 {
		n.store.Recover(&pdpb.RecoveryPlan{ForceLeader: &pdpb.ForceLeader{FailedStores: lost, EnterForceLeaders: []uint64{id}}})
		m.tick(3)
	}
}

// Store 2 lacks the last write. Were it back in service, its vote could elect a leader without it.
func TestAnOlderCopyThatIsNotElectedStaysQuarantined(t *testing.T) {
	for name, c := range map[string]struct {
		stores int
		lost   []uint64
	}{
		"the region has a leader":     {3, nil},
		"it is among the lost":        {3, []uint64{1, 2}},
		"a survivor has a better log": {5, []uint64{1, 4, 5}},
	} {
		t.Run(name, func(t *testing.T) {
			m := newManual(t, c.stores).boot()
			second := m.nodes[1]
			m.cut[2] = true
			m.put("k", "v")
			m.reopenAsOldCopy(second)
			m.cut[2] = false
			for _, store := range c.lost {
				m.cut[store] = store != 2
			}
			m.force(second, 1, c.lost...)
			require.Contains(t, second.status().Quarantined, "older copy")

			m.tick(60)
			m.onWire = func(r *raft_serverpb.RaftMessage) {
				require.False(t, r.RegionId == 1 && r.FromPeer.StoreId == 2 && r.Message != nil, "it still sends %v", r.Message)
			}
			m.tick(60)
			m.stop(second)
			require.NoError(t, m.open(second))
			require.Contains(t, second.status().Quarantined, "older copy")
		})
	}
}

// With the accepted copy the region has a majority, so its election is an ordinary one.
func TestAnOlderCopyCompletesAMajority(t *testing.T) {
	for stores, lost := range map[int][]uint64{1: nil, 3: {2}} {
		m := newManual(t, stores).boot()
		first := m.nodes[0]
		m.cut[3] = true
		m.put("k", "v")
		m.reopenAsOldCopy(first)
		m.cut[2], m.cut[3] = true, false
		m.tick(60)
		require.Nil(t, m.leader(1))
		m.force(first, 1, lost...)
		require.Empty(t, first.status().Quarantined)
		m.put("k2", "v")
		require.Equal(t, "v", engineGet(t, first.engine, "k"))
	}
}
