package schedulers

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

func TestAnUpdatedRankingEqualsANewOne(t *testing.T) {
	random, stores := rand.New(rand.NewPCG(1, 0)), []*cluster.Store(nil)
	for id := range uint64(20) {
		stores = append(stores, &cluster.Store{Meta: &metapb.Store{Id: id + 1}, Stats: &pdpb.StoreStats{Capacity: 1 << 20, Available: 1 << 19}})
	}
	v, err := cluster.NewView(time.Time{}, 3, stores)
	require.NoError(t, err)
	s := &State{Forecast: placement.NewForecast(v, settings.Default().With(settings.Changes{}), nil)}
	score := func(store *cluster.Store) (float64, bool) {
		return float64(s.ExpectedBytes(store.Meta.Id)), store.Meta.Id != 7
	}
	var kept ranking
	for range 500 {
		for range random.IntN(3) {
			id, to := 1+random.Uint64N(30), random.Perm(20)
			r := &cluster.Region{Meta: &metapb.Region{Id: id}, ApproximateSize: 100 * (1 + id%3)} // many scores are equal
			s.Expect(r, cluster.Placement{Stores: []uint64{uint64(to[0] + 1), uint64(to[1] + 1)}})
		}
		want, wantMean := s.rank(score)
		got, mean := kept.update(s, false, score)
		require.Equal(t, want, got)
		require.Equal(t, wantMean, mean)
	}
}
