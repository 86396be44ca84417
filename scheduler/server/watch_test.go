package server_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/proto/topologypb"
	"github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// watchPatience is longer than eventually waits, so that a test cannot pass because its watcher has
// given up.
const watchPatience = 2 * time.Minute

// watchStream is a watch with gRPC's own codec, as a program in another language has it.
type watchStream struct{ grpc.ClientStream }

func openWatch(t *testing.T, conn *grpc.ClientConn, req *topologypb.WatchRequest) watchStream {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), watchPatience)
	t.Cleanup(cancel)
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, topologypb.Watch)
	require.NoError(t, err)
	require.NoError(t, stream.SendMsg(req))
	return watchStream{stream}
}

func (s watchStream) recv() (*topologypb.WatchResponse, error) {
	resp := new(topologypb.WatchResponse)
	return resp, s.RecvMsg(resp)
}

// next returns the next response that has changes.
func (s watchStream) next(t *testing.T) *topologypb.WatchResponse {
	t.Helper()
	for {
		resp, err := s.recv()
		require.NoError(t, err)
		if len(resp.Changes) > 0 {
			return resp
		}
	}
}

// end returns the error with which the stream ends.
func (s watchStream) end() (err error) {
	for err == nil {
		_, err = s.recv()
	}
	return err
}

func kindsIn(resp *topologypb.WatchResponse) map[topologypb.Kind]int {
	counts := make(map[topologypb.Kind]int)
	for _, c := range resp.Changes {
		counts[c.Kind]++
	}
	return counts
}

func watchOf(kinds ...topologypb.Kind) *topologypb.WatchRequest {
	return &topologypb.WatchRequest{Kinds: kinds}
}

func TestWatchSendsASnapshotAndThenChanges(t *testing.T) {
	t.Parallel()
	r := newRig(t, config(t.TempDir()))
	region, conn := r.bootstrap(t), dial(t, r.Addr())
	all := openWatch(t, conn, watchOf()).next(t)
	require.True(t, all.Snapshot)
	require.Subset(t, kindsIn(all), map[topologypb.Kind]int{topologypb.Kind_STORE: 3, topologypb.Kind_REGION: 1, topologypb.Kind_SETTINGS: 1})
	require.Less(t, all.Revision, uint64(1<<53), "JavaScript reads it exactly")

	regions := openWatch(t, conn, &topologypb.WatchRequest{Kinds: []topologypb.Kind{topologypb.Kind_REGION}, SkipRegionSnapshot: true})
	first, err := regions.recv()
	require.NoError(t, err)
	require.True(t, first.Snapshot && first.Revision >= all.Revision && len(first.Changes) == 0, "%v", first)
	r.split(t, region)
	led := regions.next(t)
	require.False(t, led.Snapshot)
	require.Equal(t, region.Peers[0].Id, led.Changes[0].Region.Leader.Id)
	require.Equal(t, region.Peers[2].StoreId, led.Changes[0].Region.Meta.Peers[2].StoreId)

	resumed := openWatch(t, conn, &topologypb.WatchRequest{Kinds: []topologypb.Kind{topologypb.Kind_REGION}, After: all.Revision}).next(t)
	require.False(t, resumed.Snapshot)
	require.Equal(t, led.Changes[0].Revision, resumed.Changes[0].Revision)

	require.Equal(t, codes.InvalidArgument, status.Code(openWatch(t, conn, watchOf(99)).end()))
	require.Equal(t, codes.FailedPrecondition, status.Code(openWatch(t, conn, &topologypb.WatchRequest{ClusterId: 1}).end()))
	stop(t, r.Server)
	require.Equal(t, codes.Unavailable, status.Code(regions.end()))
}

func TestWatchFollowsTheLeader(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	var servers []*server.Server
	clocks := []*skewed{skew(time.Hour), skew(0), skew(-time.Hour)}
	for i, c := range steady(t) {
		servers = append(servers, startOn(t, c, server.Host{Clock: clocks[i]}))
	}
	defer stopAll(servers...)
	elect(t, servers)
	leader := rigOf(t, servers[0])
	leader.bootstrap(t)
	relayed := openWatch(t, dial(t, servers[1].Addr()), watchOf(topologypb.Kind_STORE))
	require.Len(t, relayed.next(t).Changes, 3)

	c, err := client.New(t.Context(), []string{servers[1].Addr()}, client.Options{})
	require.NoError(t, err)
	defer c.Close()
	snapshots, ended := make(chan *topologypb.WatchResponse, 16), make(chan error)
	go func() {
		ended <- c.WatchTopology(t.Context(), watchOf(topologypb.Kind_STORE), func(resp *topologypb.WatchResponse) {
			if resp.Snapshot {
				snapshots <- resp
			}
		})
	}()
	before := receive(t, snapshots)
	added := leader.putStore(t)
	for found := false; !found; {
		for _, change := range relayed.next(t).Changes {
			found = found || change.Store.Meta.Address == added.Address
		}
	}

	lead(t, servers[2], "s2")
	require.Equal(t, codes.Unavailable, status.Code(relayed.end()))
	after := receive(t, snapshots)
	require.Len(t, after.Changes, 4)
	require.Greater(t, after.Revision, before.Revision, "although the new leader's clock is two hours behind")
	c.Close()
	require.ErrorIs(t, receive(t, ended), context.Canceled)
}

func receive[T any](t *testing.T, from <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-from:
	case <-time.After(time.Minute):
		t.Fatal("nothing has arrived")
	}
	return v
}
