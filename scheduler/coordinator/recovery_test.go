package coordinator_test

import (
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/recovery"
)

// The lost stores had told the scheduler of more than the one that is left knows. It is
// believed all the same, the lost stores are removed before it leads, and they are not
// let in again. Method: the region's newest epoch was known to stores 1 and 2 only.
func TestRecoveryBelievesWhoIsLeft(t *testing.T) {
	f := newFleet(t, 4, false)
	old := f.model.Region(10)
	newer := *old.Meta
	newer.RegionEpoch = &metapb.RegionEpoch{ConfVer: 5, Version: 1}
	f.report(&cluster.Region{Meta: &newer, Leader: old.Leader, Term: 6})
	f.away[1], f.away[2] = true, true
	f.pass(cluster.DisconnectedAfter + time.Second)

	state := &pdpb.PeerReport{
		RaftState:   &raft_serverpb.RaftLocalState{HardState: &eraftpb.HardState{Term: 6, Commit: 9}, LastIndex: 9},
		RegionState: &raft_serverpb.RegionLocalState{Region: old.Meta},
	}
	steps := map[uint64]uint64{}
	beat := func() (force bool) {
		for _, id := range []uint64{3, 4} {
			report := &pdpb.StoreReport{Step: steps[id]}
			if id == 3 {
				report.PeerReports = []*pdpb.PeerReport{state}
			}
			plan := f.c.HandleStoreReport(t.Context(), id, report)
			steps[id] = plan.GetStep()
			force = force || len(plan.GetForceLeader().GetEnterForceLeaders()) > 0
		}
		return force
	}
	require.Nil(t, f.c.HandleStoreReport(t.Context(), 3, nil), "nobody asked")
	require.ErrorAs(t, f.c.BeginRecovery([]uint64{1}, false), new(*recovery.Refused), "store 2 is silent too")
	require.NoError(t, f.c.BeginRecovery([]uint64{1, 2}, false))
	beat()
	require.False(t, beat())
	planned := f.c.Recovery()
	require.Equal(t, recovery.Planned, planned.Stage)
	require.Len(t, planned.Plan.Regions, 1)
	s, err := f.model.Store(1)
	require.NoError(t, err)
	require.False(t, s.Removed(), "a plan changes nothing")

	require.Empty(t, f.recovered)
	require.NoError(t, f.c.ExecuteRecovery(planned.ID))
	for rounds := 0; !beat(); rounds++ {
		require.Less(t, rounds, 5)
	}
	require.Equal(t, []*metapb.Region{old.Meta}, f.recovered)
	for _, id := range []uint64{1, 2} {
		s, err := f.model.Store(id)
		require.NoError(t, err)
		require.True(t, s.Removed() && s.Meta.PhysicallyDestroyed)
		require.ErrorAs(t, f.model.PutStore(t.Context(), f.store(id)), new(*cluster.StoreRemoved))
	}

	alone := *old.Meta
	alone.RegionEpoch = &metapb.RegionEpoch{ConfVer: 3, Version: 1}
	alone.Peers = nil
	for _, p := range old.Meta.Peers {
		role := metapb.PeerRole_Learner
		if p.StoreId == 3 {
			role = metapb.PeerRole_Voter
		}
		alone.Peers = append(alone.Peers, &metapb.Peer{Id: p.Id, StoreId: p.StoreId, Role: role})
	}
	state.RegionState = &raft_serverpb.RegionLocalState{Region: &alone}
	f.report(&cluster.Region{Meta: &alone, Leader: alone.Peers[2], Term: 8})
	for rounds := 0; f.c.Recovery().Stage != recovery.Finished; rounds++ {
		require.Less(t, rounds, 5)
		beat()
	}
	require.Equal(t, 1, f.c.Recovery().Short, "replicas are still missing")
}
