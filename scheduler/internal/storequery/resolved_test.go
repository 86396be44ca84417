package storequery

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"

	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/scheduler/internal/storecall"
)

func TestTheResolvedTimeIsThatOfTheSlowestStore(t *testing.T) {
	type result = storecall.Result[*closedpb.ResolvedResponse]
	at := func(store, time uint64) result {
		return result{Store: store, Value: &closedpb.ResolvedResponse{Time: time}}
	}
	silent := func(store uint64) result { return result{Store: store, Err: errors.New("no response")} }
	empty := result{Store: 3, Value: &closedpb.ResolvedResponse{Empty: true}}
	var times ResolvedTimes
	for _, step := range []struct {
		why     string
		results []result
		cluster uint64
	}{
		{"no store has replicas", []result{empty}, 0},
		{"a store has no time yet", []result{at(1, 10), at(2, 0)}, 0},
		{"stores without replicas do not count", []result{at(1, 30), at(2, 20), empty, silent(4)}, 20},
		{"a silent store holds the time", []result{at(1, 40), silent(2)}, 20},
		{"the time does not go back", []result{at(1, 5), at(2, 50)}, 20},
		{"all stores have advanced", []result{at(1, 70), at(2, 60)}, 60},
	} {
		times = times.after(step.results, func(store uint64) bool { return store <= 2 })
		require.Equal(t, step.cluster, times.Cluster, step.why)
		for _, at := range times.Stores {
			require.GreaterOrEqual(t, at, times.Cluster, step.why)
		}
	}
	require.EqualValues(t, 70, times.Oldest([]uint64{9, 1}))
	require.Zero(t, times.Oldest([]uint64{9}))
}

func TestTheFirstResolvedTimeIsAwaited(t *testing.T) {
	const soon = 3 * time.Second
	for name, c := range map[string]struct {
		store        fakeStore // until it recovers
		recovers     time.Duration
		want         uint64
		returnsAfter time.Duration
	}{
		"a store has a time":          {fakeStore{resolved: 5}, soon, 5, 0},
		"a store has no time yet":     {fakeStore{}, soon, 7, soon},
		"a store responds late":       {fakeStore{hangs: true}, soon, 7, soon},
		"a store never has a time":    {fakeStore{}, time.Hour, 0, firstTimePatience},
		"a store is down":             {fakeStore{fails: codes.Unavailable}, soon, 0, 0},
		"a store has no closed times": {fakeStore{fails: codes.Unimplemented}, soon, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1)
				w.change(1, func(s *fakeStore) { *s = c.store })
				recovery := time.AfterFunc(c.recovers, func() {
					w.change(1, func(s *fakeStore) { *s = fakeStore{resolved: 7} })
				})
				defer recovery.Stop()

				var r Resolved
				began := time.Now()
				for range 2 { // the second call must not wait again
					times := r.Get(t.Context(), w.pool, clusterID, func(uint64) bool { return true })
					require.Equal(t, c.want, times.Cluster)
					require.WithinDuration(t, began.Add(c.returnsAfter), time.Now(), patience)
				}
			})
		})
	}
}
