package transfers_test

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/snap"
)

const (
	regionBytes = 8 << 20
	slow        = 16 << 10 // bytes a second; a region then takes longer than wait.Deadline
)

// A transfer waits while its receiver is paused, advances at its limit, follows a new limit, ends
// when it is canceled, and completes without limits.
func TestATransferIsWatchedLimitedAndCanceled(t *testing.T) {
	t.Parallel()
	c := start(t, 1, regionBytes, func(config *node.Config) {
		config.RaftStore.StoreHeartbeatInterval = 15 * quantity.Second
	})
	region, before := c.regions[0], c.storesOf(t, c.regions[0])
	own := snapshots(c.Store(c.spareAt)).Limits

	c.limit(admin.TransferLimitRequest{Store: c.spare, Direction: "receive", AtOnce: new(0), BytesPerSecond: new(int64(slow))})
	require.Equal(t, snap.Limit{BytesPerSecond: slow}, snapshots(c.Store(c.spareAt)).Limits.Receive)
	from, leader := c.move(region)
	x := c.awaitTransfer(func(x admin.Transfer) bool {
		return x.WaitsFor == fmt.Sprintf("store %d, where receiving is paused", c.spare)
	})
	require.Equal(t, []uint64{region, from, c.spare, leader}, []uint64{x.RegionID, x.From, x.To, x.Sender})
	require.Equal(t, "user", x.Cause)
	require.Zero(t, x.Bytes)

	c.limit(admin.TransferLimitRequest{Store: c.spare, AtOnce: new(1)})
	first := c.awaitTransfer(func(x admin.Transfer) bool { return x.Bytes > 0 && x.WaitsFor == "" })
	x = c.awaitTransfer(func(x admin.Transfer) bool {
		return x.Bytes > first.Bytes && x.BytesPerSecond > slow/2 && x.BytesPerSecond < 2*slow
	})
	require.Equal(t, admin.StageCopying, x.Stage)
	require.InEpsilon(t, regionBytes, x.TotalBytes, 0.01)
	require.Greater(t, x.SecondsLeft, 100.0)

	c.limit(admin.TransferLimitRequest{BytesPerSecond: new(int64(8 * slow))}) // replaces the store's
	x = c.awaitTransfer(func(x admin.Transfer) bool { return x.BytesPerSecond > 3*slow })
	require.Equal(t, 1, x.Snapshots)

	done, _, err := c.api.CancelTransfer(t.Context(), region)
	require.NoError(t, err)
	require.Equal(t, []uint64{c.spare}, done.Stores)
	require.Equal(t, "SUCCESS", done.Removal.Status)
	wait.Passes(t, func(t *assert.CollectT) {
		require.ElementsMatch(t, before, c.storesOf(t, region))
		for _, n := range c.Stores() {
			require.Empty(t, snapshots(n).Transfers)
		}
	})
	require.Empty(t, c.Store(c.spareAt).Store().Regions(), "the snapshot has arrived")
	c.awaitNoTransfer()

	c.limit(admin.TransferLimitRequest{Reset: true})
	require.Equal(t, own, snapshots(c.Store(c.spareAt)).Limits)
	c.move(region)
	c.awaitNoTransfer()
	require.Contains(t, c.storesOf(t, region), c.spare)
}

// A store follows the stored limits when it starts without a scheduler. The snapshot that it then needs
// has no operator, and is listed by the scheduler's next leader.
func TestLimitsOutlastRestartsAndApplyToALaggingReplica(t *testing.T) {
	t.Parallel()
	var addr string // only at its old address does a store start without a scheduler
	c := start(t, 1, 1, func(config *node.Config) {
		config.Server.Addr = cmp.Or(addr, config.Server.Addr)
		config.RaftStore.LogGCInterval, config.RaftStore.LogGCMaxBytes = 100*quantity.Millisecond, 1<<20
		config.RaftStore.LogFlushBytes, config.RaftStore.LogFlushAfter = 1, 100*quantity.Millisecond
	})
	region := c.regions[0]
	leader := c.region(t, region).Leader.StoreID
	at := slices.IndexFunc(c.Stores(), func(n *node.Node) bool { return n.StoreID() != leader && n.StoreID() != c.spare })
	behind := c.Store(at).StoreID()
	addr = c.Store(at).Addr()
	c.limit(admin.TransferLimitRequest{BytesPerSecond: new(int64(slow))})

	wait.Passes(t, func(t *assert.CollectT) {
		files, _ := filepath.Glob(filepath.Join(c.dir, "*", "SETTINGS")) // the pattern is valid
		require.Len(t, files, 4)
		for _, name := range files {
			text, err := os.ReadFile(name)
			require.NoError(t, err)
			require.Contains(t, string(text), "transfer_limits")
		}
	})
	had := c.Store(at).Store().Status().Regions[0].Last
	require.NoError(t, c.KillStore(t.Context(), at))
	db, err := c.Client(t.Context())
	require.NoError(t, err)
	defer db.Close()
	for i := range 16 {
		require.NoError(t, db.Put(t.Context(), fmt.Append(nil, i), noise(256<<10)))
	}
	wait.Passes(t, func(t *assert.CollectT) {
		for _, n := range c.Stores() {
			for _, r := range n.Store().Status().Regions {
				require.Greater(t, r.First, had+3, "the log is not compacted")
			}
		}
	})
	require.NoError(t, c.StopScheduler(t.Context()))
	require.NoError(t, c.StartStore(t.Context(), at))
	require.EqualValues(t, slow, snapshots(c.Store(at)).Limits.Receive.BytesPerSecond)
	require.NoError(t, c.StartScheduler(t.Context()))

	x := c.awaitTransfer(func(x admin.Transfer) bool { return x.BytesPerSecond > 0 })
	require.Equal(t, "lagging", x.Cause)
	require.Equal(t, behind, x.To)
	_, _, err = c.api.CancelTransfer(t.Context(), region)
	require.ErrorContains(t, err, "is a voter that has fallen behind")
	c.limit(admin.TransferLimitRequest{Reset: true})
	c.awaitNoTransfer()
}
