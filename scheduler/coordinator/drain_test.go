package coordinator_test

import (
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/operator/operatortest"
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
