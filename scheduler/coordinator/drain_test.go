package coordinator_test

import (
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/scheduler/operator/operatortest"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// An empty region moves at once, which says nothing about a large one.
func TestADrainHasNoEstimateUntilEnoughHasMoved(t *testing.T) {
	f := newFleet(t, 4, true)
	f.split(10, "b", "c")
	f.loses = 10
	regions := f.model.Scan(nil, nil, 0)
	for i, size := range []uint64{1, 500 << 20, 500 << 20} {
		r := regions[i]
		require.NoError(t, f.model.RegionHeartbeat(&pdpb.RegionHeartbeatRequest{Region: r.Meta, Leader: r.Leader, Term: r.Term, ApproximateSize: size}))
	}
	move := func(i int) {
		r := f.model.Region(regions[i].ID())
		f.report(operatortest.Obey(r, &pdpb.RegionHeartbeatResponse{ChangePeer: &pdpb.ChangePeer{ChangeType: eraftpb.ConfChangeType_RemoveNode, Peer: r.Peer(3)}}))
	}
	require.NoError(t, f.model.RemoveStore(t.Context(), 3))
	f.pass(time.Second)
	move(0)
	f.pass(9 * time.Second)
	d := f.c.Drain(f.model.View(), 3)
	require.Positive(t, d.Progress)
	require.Zero(t, d.Remaining)

	move(1)
	require.InDelta(t, 10, f.c.Drain(f.model.View(), 3).Remaining.Seconds(), 1)
}

func TestRemovedStoresLeaveNothingBehind(t *testing.T) {
	f := newFleet(t, 6, true)
	for _, id := range []uint64{4, 6} {
		require.NoError(t, f.c.Change(t.Context(), func(c *settings.Changes) error { return c.Add(settings.EvictLeader, id) }))
	}

	require.NoError(t, f.model.Destroy(t.Context(), []uint64{4}))
	f.pass(time.Second)
	require.Equal(t, []uint64{6}, f.c.Settings().Schedulers[settings.EvictLeader].Stores)
	require.Len(t, f.model.Stores(), 6, "PD's clients wait for the tombstone")

	require.NoError(t, f.model.SetLabels(t.Context(), 5, []*metapb.StoreLabel{{Key: hosts.RemovedLabel, Value: "true"}}, false))
	require.NoError(t, f.model.Destroy(t.Context(), []uint64{5}))
	f.pass(time.Second)
	require.Nil(t, f.model.View().Store(5))
}
