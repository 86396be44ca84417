package coordinator_test

import (
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/transferwire"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/operator/operatortest"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// newSlowFleet returns a fleet whose learners never catch up.
func newSlowFleet(t *testing.T, stores int, repair bool) *fleet {
	f := newFleet(t, stores, repair)
	f.options.Send = func(command *pdpb.RegionHeartbeatResponse) {
		if command.ChangePeer == nil {
			f.obey(command)
			return
		}
		r := operatortest.Obey(f.model.Region(command.RegionId), command)
		r.PendingPeers = nil
		for _, store := range operator.GoalOf(r).Learners {
			r.PendingPeers = append(r.PendingPeers, r.Peer(store))
		}
		f.report(r)
	}
	var err error
	f.c, err = coordinator.Open(t.Context(), f.options)
	require.NoError(t, err)
	f.pass(time.Second)
	return f
}

func TestOnlyACopyThatIsStuckTimesOut(t *testing.T) {
	for name, c := range map[string]struct {
		work func(step int64) transferwire.Work
		want operator.Status
	}{
		"slow":    {func(step int64) transferwire.Work { return transferwire.Work{Index: 5, Bytes: step} }, operator.Running},
		"paused":  {func(int64) transferwire.Work { return transferwire.Work{Busy: true} }, operator.Running},
		"stuck":   {func(int64) transferwire.Work { return transferwire.Work{Index: 5, Bytes: 1} }, operator.Timeout},
		"failing": {func(int64) transferwire.Work { return transferwire.Work{Why: "no space"} }, operator.Timeout},
	} {
		t.Run(name, func(t *testing.T) {
			f := newSlowFleet(t, 4, false)
			_, err := f.c.TransferPeer(t.Context(), 10, 2, 4)
			require.NoError(t, err)
			for step := range int64(30) {
				w := c.work(step)
				w.Kind, w.Region, w.Store = transferwire.Sending, 10, 4
				f.c.ObserveTransfers(transferwire.Report{Store: 1, Work: []transferwire.Work{w}})
				f.world.Advance(30 * time.Second)
				f.pass(100 * time.Millisecond)
			}
			o, err := f.c.Find(10)
			require.NoError(t, err)
			require.Equal(t, c.want, o.Status, o.End)
		})
	}
}

func TestACanceledTransferLeavesNoLearner(t *testing.T) {
	f := newSlowFleet(t, 4, false) // no checker cleans up
	_, err := f.c.CancelTransfer(t.Context(), 10)
	require.ErrorContains(t, err, "no transfer of it has begun")

	for _, orphaned := range []bool{false, true} {
		_, err = f.c.TransferPeer(t.Context(), 10, 2, 4)
		require.NoError(t, err)
		if orphaned {
			require.NoError(t, f.c.Cancel(10))
		}
		require.NotNil(t, f.model.Region(10).Peer(4))
		done, err := f.c.CancelTransfer(t.Context(), 10)
		require.NoError(t, err)
		require.Equal(t, []uint64{4}, done.Stores)
		require.Equal(t, operator.Goal{Voters: []uint64{1, 2, 3}}, operator.GoalOf(f.model.Region(10)))
		require.Empty(t, f.c.Transfers(10).Transfers)
	}
}

func TestACanceledRepairBeginsAgain(t *testing.T) {
	f := newSlowFleet(t, 4, true)
	f.away[3] = true
	f.pass(downAfter + 5*time.Second)
	require.Equal(t, "repair", f.c.Transfers(1).Transfers[0].Cause)
	first := f.model.Region(10).Peer(4)

	done, err := f.c.CancelTransfer(t.Context(), 10)
	require.NoError(t, err)
	require.Contains(t, done.Then, "the repair will begin again, because its replica on store 3 is down")
	require.Nil(t, f.model.Region(10).Peer(4))
	f.pass(time.Second)
	require.Greater(t, f.model.Region(10).Peer(4).GetId(), first.Id)
}

// The number that is set for receiving replaces schedule.max-snapshot-count, upwards and downwards.
func TestTheLimitOfTransfersAdmitsRepairs(t *testing.T) {
	f := newSlowFleet(t, 4, true)
	var keys [][]byte
	for i := range byte(15) {
		keys = append(keys, []byte{'a' + i})
	}
	for _, key := range keys {
		_, err := f.c.Split(f.model.View().RegionAt(key).ID(), pdpb.CheckPolicy_USEKEY, [][]byte{key})
		require.NoError(t, err)
	}
	repairs := func(atOnce *int) int {
		require.NoError(t, f.c.Change(t.Context(), func(c *settings.Changes) error {
			c.ResetTransfers(4, true, true)
			return c.LimitTransfers(4, settings.TransferLimits{Receive: settings.TransferLimit{AtOnce: atOnce}})
		}))
		f.pass(downAfter + 5*time.Second)
		return f.c.Transfers(0).Total.Replicas
	}
	f.away[3] = true
	require.Zero(t, repairs(new(0)))
	require.Equal(t, 4, repairs(nil))
	require.Equal(t, 12, repairs(new(12)))
}
