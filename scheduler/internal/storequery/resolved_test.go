package storequery

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/closedpb"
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
