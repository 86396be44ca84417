package testcluster_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/internal/pb/figurespb"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/testcluster"
)

// storeCounts adds up what all stores report: their totals, and the traffic of their regions.
func storeCounts(t *testing.T, f *admin.Figures) (written uint64, regions map[uint64]uint64) {
	regions = make(map[uint64]uint64)
	for _, s := range f.Stores {
		conn, err := network.Dial(s.Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		require.NoError(t, err)
		r, err := figurespb.NewFiguresClient(conn).GetFigures(t.Context(), &figurespb.Request{ClusterId: f.ClusterID, StoreId: s.ID, Regions: true})
		require.NoError(t, err)
		require.NoError(t, conn.Close())
		written += r.WrittenBytes
		for _, region := range r.Regions {
			regions[region.Id] += region.WrittenBytes
		}
	}
	return written, regions
}

func TestFiguresOfRealStores(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Raw())
	c.SplitRaw([]byte("m"))
	api, key, value := adminOf(t, c), []byte("z"), strings.Repeat("v", 10_000)
	await := func(what string, condition func(*admin.Figures) bool) (f *admin.Figures) {
		for deadline := time.Now().Add(time.Minute); f == nil || !condition(f); {
			require.True(t, time.Now().Before(deadline), "%s: %+v", what, f)
			raw.put(t, c, key, value)
			raw.get(t, c, key)
			var err error
			f, _, err = api.Figures(t.Context())
			require.NoError(t, err)
		}
		return f
	}
	f := await("load", func(f *admin.Figures) bool {
		return f.Regions == 2 && f.Total != nil && f.Total.Requests > 0 && f.Total.ReadBytes > 0 && f.Total.WrittenBytes > 0 &&
			f.Total.P50Seconds != nil && f.Total.P99Seconds != nil // totals from heartbeats have no percentiles
	})
	require.Equal(t, "raw", f.Kind)
	require.LessOrEqual(t, *f.Total.P50Seconds, *f.Total.P99Seconds)

	heat, _, err := api.Heat(t.Context(), admin.HeatQuery{Minutes: 1, Start: key})
	require.NoError(t, err)
	require.Len(t, heat.Rows, 1)
	require.Len(t, heat.Columns, 6)
	require.Equal(t, "6D", heat.Rows[0].Start)
	byID, _, err := api.Heat(t.Context(), admin.HeatQuery{Measure: "bytes", First: heat.Rows[0].Region, Regions: 1})
	require.NoError(t, err)
	require.Equal(t, heat.Rows, byID.Rows)

	// The scheduler may take a region's traffic first, and a leader may move.
	await("a write counts once", func(*admin.Figures) bool {
		before, _ := storeCounts(t, f)
		raw.put(t, c, key, value)
		raw.put(t, c, key, "") // the followers learn that the first write is committed
		after, regions := storeCounts(t, f)
		require.Less(t, after-before, uint64(3*len(value)))
		return (after-before)/uint64(len(value)) == 1 && regions[heat.Rows[0].Region]/uint64(len(value)) == 1
	})

	history, _, err := api.History(t.Context(), f.Stores[0].ID)
	require.NoError(t, err)
	require.Len(t, history.Requests, 360)
	for query, want := range map[string]int{
		"history?store=x": 400, "history?store=0": 400, "history?store=999": 404,
		"heat?minutes=0": 400, "heat?minutes=61": 400, "heat?minutes=x": 400, "heat?measure=keys": 400, "heat?traffic=both": 400,
		"heat?start=xy": 400, "heat?start=02&end=01": 400, "heat?regions=-1": 400, "heat?first=1&end=01": 400, "heat?first=999": 404,
	} {
		_, err := api.Do(t.Context(), http.MethodGet, "/pd/api/v1/flotilla/"+query, nil, nil)
		var rejection *admin.Error
		require.ErrorAs(t, err, &rejection, query)
		require.Equal(t, want, rejection.StatusCode, query)
	}
}
