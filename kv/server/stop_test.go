package server_test

import (
	"context"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// drain starts to drain and waits until nothing new is taken.
func (r *rig) drain(t *testing.T) <-chan error {
	t.Helper()
	drained := make(chan error, 1)
	go func() { drained <- r.server.Drain(t.Context()) }()
	wait.Until(t, "the server reports that it stops", func() bool { return healthOf(t, r) == "NOT_SERVING" })
	return drained
}

// stillOpen says that something has not come to its end, and would have soon.
func stillOpen[T any](t *testing.T, c <-chan T, what string) {
	t.Helper()
	select {
	case v := <-c:
		t.Fatalf("%s: %v", what, v)
	case <-time.After(50 * time.Millisecond):
	}
}

// The answers of what was taken reach a client that reads them late.
func TestDrainWaitsUntilAnswersAreSent(t *testing.T) {
	r := start(t, nil)
	l := r.open(t)
	const n = 50
	value := string(make([]byte, 200<<10))
	l.call(putCmd("k", value))
	var frame []*tikvpb.BatchCommandsRequest_Request
	for range n {
		frame = append(frame, getCmd("k"))
	}
	first := l.send(frame...)
	late := l.collectOne()
	drained := r.drain(t)
	stillOpen(t, drained, "drained with answers unsent")
	for id, a := range l.collect(n - len(late)) {
		late[id] = a
	}
	require.NoError(t, <-drained)
	require.NoError(t, r.server.Stop(t.Context(), r.grpc))
	for id := first; id < first+n; id++ {
		require.Len(t, late[id].GetRawGet().GetValue(), len(value))
	}
	_, err := l.Recv()
	require.ErrorIs(t, err, io.EOF)
}

// collectOne receives one frame.
func (l *lane) collectOne() map[uint64]*tikvpb.BatchCommandsResponse_Response {
	l.t.Helper()
	f, err := l.Recv()
	require.NoError(l.t, err)
	got := make(map[uint64]*tikvpb.BatchCommandsResponse_Response)
	for i, id := range f.RequestIds {
		got[id] = f.Responses[i]
	}
	return got
}

// views hands out snapshots that close when the test lets them.
type views struct {
	backend.Backend
	closing chan struct{} // told for each snapshot that is about to close
	close   chan struct{}
}

type view struct {
	backend.Snapshot
	of *views
}

func (b *views) Snapshot(ctx context.Context, ref region.Ref, o backend.Read) (backend.Snapshot, error) {
	s, err := b.Backend.Snapshot(ctx, ref, o)
	return view{s, b}, err
}

func (v view) Close() {
	v.of.closing <- struct{}{}
	<-v.of.close
	v.Snapshot.Close()
}

// The engine is closed after this: nobody may look into it any more, also not for
// a client that has left.
func TestDrainWaitsForViews(t *testing.T) {
	for _, leaves := range []bool{false, true} {
		v := &views{closing: make(chan struct{}, 1), close: make(chan struct{})}
		r := start(t, func(o *server.Options) { v.Backend = o.Backend; o.Backend = v })
		ctx, cancel := context.WithCancel(t.Context())
		stream, err := r.BatchCommands(ctx)
		require.NoError(t, err)
		l := &lane{Tikv_BatchCommandsClient: stream, t: t, next: 1}
		l.send(getCmd("k"))
		<-v.closing
		if leaves {
			cancel()
		}
		drained := r.drain(t)
		stillOpen(t, drained, "drained with an open view")
		close(v.close)
		require.NoError(t, <-drained)
		cancel()
	}
}

// Requests that are cut off have ended when Stop returns.
func TestStopWaitsForWhatItCutOff(t *testing.T) {
	v := &views{closing: make(chan struct{}, 1), close: make(chan struct{})}
	r := start(t, func(o *server.Options) { v.Backend = o.Backend; o.Backend = v })
	go func() { _, _ = r.RawGet(t.Context(), &kvrpcpb.RawGetRequest{Context: kctx(), Key: []byte("k")}) }()
	<-v.closing
	over, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, r.server.Drain(over), context.Canceled)
	require.ErrorContains(t, r.server.Stop(over, r.grpc), "1 requests still run")
	stopped := make(chan error, 1)
	go func() { stopped <- r.server.Stop(over, r.grpc) }()
	stillOpen(t, stopped, "stopped with an open view")
	close(v.close)
	require.NoError(t, <-stopped)
}

// What a stream has not answered when it ends in good order has not happened: a
// client may do it elsewhere.
func TestWhatIsNotAnsweredIsNotTaken(t *testing.T) {
	for range 5 {
		r := start(t, nil)
		l := r.open(t)
		below := raw.New(r.local, raw.Options{})
		ref := region.Ref{Region: regionID, Epoch: region.Epoch{ConfVer: 1, Version: 1}}
		sent := make(chan int)
		go func() {
			n := 0
			for ; l.Send(&tikvpb.BatchCommandsRequest{
				Requests: []*tikvpb.BatchCommandsRequest_Request{putCmd(fmt.Sprint(n), "v")}, RequestIds: []uint64{uint64(n)},
			}) == nil; n++ {
			}
			sent <- n
		}()
		done := make(map[uint64]bool)
		var err error
		for draining := false; err == nil; {
			var f *tikvpb.BatchCommandsResponse
			f, err = l.Recv()
			for i, id := range f.GetRequestIds() {
				done[id] = f.Responses[i].GetRawPut().RegionError == nil
			}
			if len(done) > 100 && !draining {
				draining = true
				go func() { _ = r.server.Drain(t.Context()) }()
			}
		}
		require.ErrorIs(t, err, io.EOF)
		for n := range <-sent {
			_, found, err := below.Get(t.Context(), ref, "", fmt.Append(nil, n))
			if err != nil || found != done[uint64(n)] {
				t.Fatalf("write %d: answered %v, found %v, %v", n, done[uint64(n)], found, err)
			}
		}
	}
}

// Neither the streams of other stores nor clients that watch keep a store up.
func TestStopEndsWhatNeverEnds(t *testing.T) {
	got := make(chan uint64, 1)
	r := start(t, func(o *server.Options) {
		o.Raft = handler(func(m *raft_serverpb.RaftMessage) { got <- m.RegionId })
	})
	ctx := metadata.AppendToOutgoingContext(t.Context(), "flotilla-cluster-id", "77", "flotilla-store-id", "2",
		"flotilla-to-store-id", "1", "flotilla-incarnation", "1")
	raft, err := r.BatchRaft(ctx)
	require.NoError(t, err)
	require.NoError(t, raft.Send(raftMessage(42)))
	require.EqualValues(t, 42, <-got)
	single, err := r.Raft(ctx)
	require.NoError(t, err)
	require.NoError(t, single.Send(raftMessage(43).Msgs[0]))
	require.EqualValues(t, 43, <-got)
	idle := r.open(t)
	idle.call(emptyCmd(1, 0))

	require.NoError(t, r.server.Drain(t.Context()))
	_, err = idle.Recv()
	require.ErrorIs(t, err, io.EOF)
	require.NoError(t, raft.Send(raftMessage(44)), "writes under way need the other stores")
	require.EqualValues(t, 44, <-got)

	require.NoError(t, r.server.Stop(t.Context(), r.grpc))
	for _, stream := range []grpc.ClientStream{raft, single} {
		err := stream.RecvMsg(new(raft_serverpb.Done))
		require.Equal(t, codes.Unavailable, status.Code(err))
		require.ErrorContains(t, err, "the store is stopping", "it was not cut off")
	}
}

func TestStopCutsOffWhoStays(t *testing.T) {
	r := start(t, nil)
	watch, err := grpc_health_v1.NewHealthClient(r.conn).Watch(t.Context(), &grpc_health_v1.HealthCheckRequest{})
	require.NoError(t, err)
	_, err = watch.Recv()
	require.NoError(t, err)
	require.NoError(t, r.server.Drain(t.Context()))
	require.NoError(t, r.server.Stop(t.Context(), r.grpc))
	for err == nil {
		_, err = watch.Recv()
	}
	require.Equal(t, codes.Unavailable, status.Code(err))
}

func raftMessage(region uint64) *tikvpb.BatchRaftMessage {
	return &tikvpb.BatchRaftMessage{Msgs: []*raft_serverpb.RaftMessage{{RegionId: region, FromPeer: &metapb.Peer{StoreId: 2}, ToPeer: &metapb.Peer{StoreId: storeID}}}}
}
