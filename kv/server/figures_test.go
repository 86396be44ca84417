package server_test

import (
	"context"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/figurespb"
	"github.com/flotillakv/flotilla/kv/server"
)

func (r *rig) figures(t *testing.T) *figurespb.Response {
	t.Helper()
	figures, err := figurespb.NewFiguresClient(r.conn).GetFigures(t.Context(), &figurespb.Request{ClusterId: cluster, StoreId: storeID})
	require.NoError(t, err)
	return figures
}

// requireCounted checks the counts that the scheduler and Prometheus get.
func (r *rig) requireCounted(t *testing.T, requests, errors uint64) {
	t.Helper()
	figures, sum := r.figures(t), uint64(0)
	for _, n := range figures.Requests {
		sum += n
	}
	require.Equal(t, []uint64{requests, errors}, []uint64{sum, figures.Errors})

	families, err := r.registry.Gather()
	require.NoError(t, err)
	counts := make(map[string]uint64)
	for _, f := range families {
		counts[f.GetName()] = uint64(f.Metric[0].GetCounter().GetValue()) + f.Metric[0].GetHistogram().GetSampleCount()
	}
	require.Equal(t, requests, counts["flotilla_server_requests_total"])
	require.Equal(t, requests, counts["flotilla_server_request_duration_seconds"])
	require.Equal(t, errors, counts["flotilla_server_request_errors_total"])
}

func TestFiguresCountEveryCommandOfAGroup(t *testing.T) {
	r := start(t, nil)
	l := r.open(t)
	l.send(putCmd("a", "1"), putCmd("b", "2"), deleteCmd("c"), getCmd("a"), getCmd("b"))
	l.collect(5)
	r.requireCounted(t, 5, 0)

	stale := []*tikvpb.BatchCommandsRequest_Request{putCmd("a", "1"), putCmd("b", "2"), putCmd("c", "3"), getCmd("a"), getCmd("b")}
	for _, c := range stale[:3] {
		c.GetRawPut().Context.RegionEpoch.Version++
	}
	for _, c := range stale[3:] {
		c.GetRawGet().Context.RegionEpoch.Version++
	}
	l.send(stale...)
	l.collect(5)
	r.requireCounted(t, 10, 5)
}

func TestFiguresLeaveOutHealthChecksAndKeyErrors(t *testing.T) {
	for name, door := range map[string]func(*testing.T, *rig) caller{
		"unary":  func(_ *testing.T, r *rig) caller { return unaryDoor(r) },
		"stream": func(t *testing.T, r *rig) caller { return streamDoor(r.open(t)) },
	} {
		t.Run(name, func(t *testing.T) {
			r := start(t, nil)
			call := door(t, r)
			healthOf(t, r)
			r.open(t).call(emptyCmd(1, 0))
			ask[kvrpcpb.GetHealthFeedbackResponse](t, call, &kvrpcpb.GetHealthFeedbackRequest{Context: kctx()})
			r.requireCounted(t, 0, 0)

			require.Empty(t, ask[kvrpcpb.PrewriteResponse](t, call, prewrite(ms(1), "a", "1")).Errors)
			require.NotNil(t, ask[kvrpcpb.GetResponse](t, call, get(ms(2), "a")).Error.GetLocked())
			r.requireCounted(t, 2, 0)

			stale := get(ms(2), "a")
			stale.Context.RegionEpoch.Version++
			call(t, stale, new(kvrpcpb.GetResponse))
			r.requireCounted(t, 3, 1)
		})
	}
}

func TestFiguresIncludeTheWaitOfARequest(t *testing.T) {
	const wait = 20 * time.Millisecond
	r := start(t, func(o *server.Options) {
		o.Backend = &faulty{Backend: o.Backend, write: func(ctx context.Context) error { return env.Real().Sleep(ctx, wait) }}
	})
	r.open(t).call(putCmd("a", "1"))
	require.Contains(t, r.figures(t).Requests[figurespb.Bucket(wait):], uint64(1))
}

func TestFiguresAreNotGivenForAnotherStore(t *testing.T) {
	r := start(t, nil)
	for _, req := range []*figurespb.Request{{ClusterId: cluster, StoreId: storeID + 1}, {ClusterId: cluster + 1, StoreId: storeID}} {
		_, err := figurespb.NewFiguresClient(r.conn).GetFigures(t.Context(), req)
		require.Equal(t, codes.FailedPrecondition, status.Code(err))
	}
}
