package server_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/closedtime"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// following is a store that follows every region. Region n is led by store n/10, and its reads need
// the index n. The test answers in place of those stores.
type following struct {
	*traced
	backend.Backend
	calls map[uint64]chan leaderCall // by store
}

type leaderCall struct {
	*closedpb.AskRequest
	indexes chan []uint64 // nil fails the call
}

func startFollowing(t *testing.T) *following {
	f := &following{calls: map[uint64]chan leaderCall{2: make(chan leaderCall, 9), 3: make(chan leaderCall, 9)}}
	f.traced = startTraced(t, func(_ *traced, o *server.Options) {
		f.Backend = o.Backend
		o.Txn = txn.New(f, txn.Options{
			Locks: memlock.NewTable(0), Closed: &closedtime.Options{StoreID: storeID, Replicas: f, Stores: f, Context: t.Context()},
		})
	})
	return f
}

func (f *following) Snapshot(ctx context.Context, ref region.Ref, o backend.Read) (backend.Snapshot, error) {
	if !ref.Stale && o.Index != ref.Region {
		f.t.Errorf("region %d is read at index %d", ref.Region, o.Index)
	}
	return f.Backend.Snapshot(ctx, region.Ref{Region: regionID, Epoch: ref.Epoch}, o)
}

func (*following) Progress(id uint64) (region.Progress, bool) {
	return region.Progress{Region: local.WholeRange(id, peerID, storeID), Leader: &metapb.Peer{StoreId: id / 10}, Applied: 1}, true
}

func (*following) AllProgress() iter.Seq[region.Progress] { return slices.Values([]region.Progress{}) }

func (*following) Leased(uint64) (*metapb.Region, uint64) { return nil, 0 }

func (*following) Pull(context.Context, uint64, *closedpb.PullRequest) (*closedpb.PullResponse, error) {
	return nil, errors.ErrUnsupported
}

// Ask ignores the time limit of a call, which a slow machine could exceed.
func (f *following) Ask(_ context.Context, store uint64, req *closedpb.AskRequest) (*closedpb.AskResponse, error) {
	c := leaderCall{req, make(chan []uint64, 1)}
	f.calls[store] <- c
	select {
	case indexes := <-c.indexes:
		return &closedpb.AskResponse{Indexes: indexes}, nil
	case <-f.t.Context().Done():
		return nil, f.t.Context().Err()
	}
}

// awaitCall returns the next call to a store, which must have these questions.
func (f *following) awaitCall(store uint64, want ...string) (c leaderCall) {
	f.t.Helper()
	select {
	case c = <-f.calls[store]:
	case <-time.After(patience):
		f.t.Fatalf("store %d is not asked", store)
	}
	var questions []string
	for _, q := range c.Questions {
		questions = append(questions, fmt.Sprintf("%d at %d: %s to %s", q.RegionId, q.Time, q.Lower, q.Upper))
	}
	require.Equal(f.t, want, questions)
	return c
}

func followerGet(region, at uint64, key string) *tikvpb.BatchCommandsRequest_Request {
	req := get(at, key)
	req.Context.RegionId, req.Context.ReplicaRead = region, true
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_Get{Get: req}}
}

func TestFollowerGetsOfAFrameAskEachLeaderOnce(t *testing.T) {
	f := startFollowing(t)
	l := f.open(t)
	first := l.send(followerGet(30, 5, "x"), followerGet(20, 5, "y"), followerGet(21, 6, "m"), followerGet(22, 5, "n"),
		followerGet(21, 9, "t"), followerGet(21, 7, "a"))
	silent := f.awaitCall(3, "30 at 5: x to x\x00")
	f.awaitCall(2, "20 at 5: y to y\x00", "21 at 9: a to t\x00", "22 at 5: n to n\x00").indexes <- []uint64{0, 21, 22}

	served := l.collect(4) // neither the silent store nor the region that must wait delays them
	for id := first + 2; id < first+6; id++ {
		require.True(t, served[id].GetGet().GetNotFound(), "%v", served[id])
	}
	alone := f.awaitCall(2, "20 at 5: y to y\x00")
	require.True(t, alone.Wait)
	alone.indexes <- []uint64{20}
	require.True(t, l.collect(1)[first+1].GetGet().GetNotFound())

	silent.indexes <- nil
	require.EqualValues(t, 3, l.collect(1)[first].GetGet().GetRegionError().GetNotLeader().GetLeader().GetStoreId())
}

func TestFollowerGetsShareThePhaseOfTheirWait(t *testing.T) {
	const held = 20 * time.Millisecond
	f := startFollowing(t)
	l := f.open(t)
	l.send(followerGet(20, 5, "a"), followerGet(21, 5, "b"))
	call := f.awaitCall(2, "20 at 5: a to a\x00", "21 at 5: b to b\x00")
	time.AfterFunc(held, func() { call.indexes <- []uint64{20, 21} })
	l.collect(2)
	require.Len(t, f.recorded(), 2)
	for _, slow := range f.recorded() {
		require.GreaterOrEqual(t, slow.PhaseNanos[phase.ReadIndex], int64(held))
		require.GreaterOrEqual(t, slow.PhaseNanos[phase.Worker], int64(0))
	}
}

func TestAFollowersStreamEndsWhenTheStoreStops(t *testing.T) {
	f := startFollowing(t)
	stream, err := closedpb.NewClosedTimeClient(f.conn).AskInTurn(t.Context())
	require.NoError(t, err)
	require.NoError(t, stream.SendMsg(&closedpb.AskRequest{Target: &closedpb.Target{ClusterId: cluster, StoreId: storeID}}))
	require.NoError(t, stream.RecvMsg(new(closedpb.AskResponse)))
	require.NoError(t, f.server.Drain(t.Context()))
	require.NoError(t, f.server.Stop(t.Context(), f.grpc))
	require.ErrorContains(t, stream.RecvMsg(new(closedpb.AskResponse)), "the store is stopping")
}
