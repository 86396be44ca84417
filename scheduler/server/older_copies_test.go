package server_test

import (
	"math"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/client"
)

func TestASchedulerSkipsTheIDsThatItHasForgotten(t *testing.T) {
	t.Parallel()
	const reported, unreported uint64 = 5000, 900_000
	for _, source := range []string{"store heartbeat", "region heartbeat", "split"} {
		t.Run(source, func(t *testing.T) {
			t.Parallel()
			c := config(t.TempDir())
			r := newRig(t, c)
			region := r.bootstrap(t)
			beat := func(highest uint64) {
				stats := &pdpb.StoreStats{StoreId: region.Peers[0].StoreId}
				extpb.StoreStats(stats).AddHighestID(highest)
				_, err := r.pd.StoreHeartbeat(t.Context(), &pdpb.StoreHeartbeatRequest{Header: r.header, Stats: stats})
				require.NoError(t, err)
			}

			last := r.allocID(t)
			beat(last)
			beat(math.MaxUint64)
			require.Equal(t, last+1, r.allocID(t), "neither a known id nor an impossible one skips any")

			region.Peers[2].Id = reported
			switch source {
			case "store heartbeat":
				beat(reported)
			case "region heartbeat":
				r.split(t, region, "m")
			case "split":
				resp, err := r.pd.AskBatchSplit(t.Context(), &pdpb.AskBatchSplitRequest{Header: r.header, Region: region, SplitCount: 1})
				require.NoError(t, err)
				require.Greater(t, resp.Ids[0].NewRegionId, unreported)
			}

			stop(t, r.Server)
			require.Greater(t, newRig(t, c).allocID(t), unreported)
		})
	}
}

func TestTheFirstSplitOfATermWaitsForSilentStoresButNotForever(t *testing.T) {
	t.Parallel()
	c := config(t.TempDir())
	r := newRig(t, c)
	region := r.bootstrap(t)
	stop(t, r.Server)

	began := time.Now()
	r = newRig(t, c)
	resp, err := r.pd.AskBatchSplit(t.Context(), &pdpb.AskBatchSplitRequest{Header: r.header, Region: region, SplitCount: 1})
	require.NoError(t, err)
	require.Len(t, resp.Ids, 1)
	require.GreaterOrEqual(t, time.Since(began), 2*time.Second)
}

func TestAKeptReplicaResetsWatchesOnce(t *testing.T) {
	t.Parallel()
	config := several(t, 1)[0]
	s := start(t, config)
	c := undecided(t, s.Addr())
	stores, err := rigOf(t, s).pd.GetAllStores(t.Context(), &pdpb.GetAllStoresRequest{Header: &pdpb.RequestHeader{ClusterId: s.ClusterID()}})
	require.NoError(t, err)
	require.Len(t, stores.Stores, 3)
	keeper, other, third := stores.Stores[0].Id, stores.Stores[1].Id, stores.Stores[2].Id

	beat := func(store, round uint64, kept ...uint64) int {
		var fields extpb.StoreStatsFields
		fields.AddReplicas(extpb.Replicas{Kept: kept})
		fields.AddResetRound(round)
		resp, err := c.StoreHeartbeat(t.Context(), &pdpb.StoreStats{StoreId: store, XXX_unrecognized: fields}, nil)
		require.NoError(t, err)
		return int(extpb.StoreHeartbeatResponse(resp).ResetRound())
	}
	since := func() uint64 {
		since, err := c.EnableFeeds(t.Context())
		require.NoError(t, err)
		require.NotZero(t, since)
		return since
	}

	first := since()
	require.Zero(t, beat(other, 0))
	require.Equal(t, 1, beat(keeper, 0, 7, 8))

	c.Close()
	stopAll(s)
	c, err = client.New(t.Context(), []string{start(t, config).Addr()}, client.Options{})
	require.NoError(t, err)
	t.Cleanup(c.Close)

	require.Equal(t, 1, beat(keeper, 1, 7, 8))
	require.Equal(t, 1, beat(third, 1))
	require.Equal(t, 1, beat(other, 0))
	require.Equal(t, first, since(), "a store may still cache the time")
	require.Equal(t, 2, beat(other, 1))
	second := since()
	require.Greater(t, second, first)

	require.Equal(t, 2, beat(keeper, 1, 7, 8))
	require.Equal(t, 2, beat(keeper, 2, 8), "one replica was discarded")
	require.Equal(t, second, since())

	require.Equal(t, 3, beat(keeper, 2, 8, 9), "another replica is kept")
	require.Equal(t, 3, beat(keeper, 3, 8, 9))
	require.Equal(t, 3, beat(third, 3))
	resp, err := c.StoreHeartbeat(t.Context(), &pdpb.StoreStats{StoreId: other}, nil)
	require.NoError(t, err)
	require.Empty(t, resp.XXX_unrecognized)
	require.Greater(t, since(), second, "a store of an earlier release holds nothing back")

	// The response has what the heartbeat shows the store to understand, in the released order.
	stats := &pdpb.StoreStats{StoreId: other}
	extpb.StoreStats(stats).AddResetRound(4)
	extpb.StoreStats(stats).AddTransferLimits([]byte("{}"))
	resp, err = c.StoreHeartbeat(t.Context(), stats, nil)
	require.NoError(t, err)
	const transfersWanted, round4 = "\x80\xbc\x18\x01", "\xb0\xd4\x18\x04"
	require.Equal(t, transfersWanted+round4, string(resp.XXX_unrecognized))
}
