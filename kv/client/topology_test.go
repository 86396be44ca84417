package client_test

import (
	"context"
	"fmt"
	"net"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// A real scheduler hears of a new leader, a split and a new address. No store runs, so only the watch
// can tell the client.
func TestTheWatchKeepsTheCacheCurrent(t *testing.T) {
	t.Parallel()
	ctx, config := t.Context(), server.DefaultConfig()
	config.DataDir, config.ClientURLs, config.StatusAddr = t.TempDir(), "http://127.0.0.1:0", ""
	config.Lease = server.MaxLease
	config.Schedule.NoBalancing()
	nowhere := func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }
	s, err := server.Start(ctx, server.Options{Config: config, Host: server.Host{NoSync: true, Dial: nowhere}})
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close(context.Background())) }()
	pd, err := scheduler.New(ctx, []string{s.Addr()}, scheduler.Options{})
	require.NoError(t, err)
	defer pd.Close()
	_, err = pd.AllocID(ctx, 100)
	require.NoError(t, err)
	part := func(id, version uint64, start, end string) *metapb.Region {
		return &metapb.Region{Id: id, StartKey: []byte(start), EndKey: []byte(end), RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: version},
			Peers: []*metapb.Peer{{Id: id + 1, StoreId: 1}, {Id: id + 2, StoreId: 2}, {Id: id + 3, StoreId: 3}}}
	}
	store := func(id uint64) *metapb.Store {
		return &metapb.Store{Id: id, Address: fmt.Sprintf("store-%d:1", id), XXX_unrecognized: kind.AppendLevel(nil, kind.Level)}
	}
	whole := part(10, 1, "", "")
	require.NoError(t, pd.PutStore(ctx, store(2)))
	require.NoError(t, pd.PutStore(ctx, store(3)))
	require.NoError(t, pd.Bootstrap(ctx, store(1), whole))

	open := func(noWatch bool) *client.Client {
		c := client.New(client.Scheduler(pd), client.Options{NoWatch: noWatch, DialOptions: []grpc.DialOption{grpc.WithContextDialer(nowhere)}})
		t.Cleanup(c.Close)
		_, err := client.Regions(c).Locate(ctx, nil)
		require.NoError(t, err)
		_, err = client.Address(ctx, c, 1)
		require.NoError(t, err)
		return c
	}
	unwatched, c := open(true), open(false)
	address := func(c *client.Client) string {
		addr, err := client.Address(ctx, c, 1)
		require.NoError(t, err)
		return addr
	}
	await := func(done func() bool) {
		t.Helper()
		wait.Until(t, "the cache is as expected", done)
	}
	require.NoError(t, pd.PutStore(ctx, &metapb.Store{Id: 1, Address: "elsewhere:1", XXX_unrecognized: kind.AppendLevel(nil, kind.Level)}))
	await(func() bool { return address(c) == "elsewhere:1" })

	conn, err := grpc.NewClient("passthrough:///"+s.Addr(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	beats, err := pdpb.NewPDClient(conn).RegionHeartbeat(ctx)
	require.NoError(t, err)
	term := uint64(6)
	await(func() bool { // the first moves may come too soon after the look-up
		term++
		require.NoError(t, beats.Send(&pdpb.RegionHeartbeatRequest{
			Header: &pdpb.RequestHeader{ClusterId: s.ClusterID()}, Region: whole, Leader: whole.Peers[term%3], Term: term,
		}))
		return client.Regions(c).Cached(nil).Peer.StoreId != 1
	})
	require.NoError(t, pd.ReportBatchSplit(ctx, []*metapb.Region{part(20, 2, "", "m"), part(10, 2, "m", "")}))
	await(func() bool {
		left, right := client.Regions(c).Cached(nil), client.Regions(c).Cached([]byte("z"))
		return left != nil && right != nil && left.Meta.Id == 20 && right.Meta.Id == 10
	})

	require.Equal(t, "store-1:1", address(unwatched))
	require.Equal(t, whole.Peers[0].Id, client.Regions(unwatched).Cached(nil).Peer.Id)
	c.Close() // it waits for the watch, although the scheduler's client stays open
}
