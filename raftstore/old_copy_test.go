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
