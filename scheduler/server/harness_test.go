//lint:file-ignore SA1019 the deprecated calls are what many clients use

package server_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// rounds returns how often a test repeats itself, without and with -short.
func rounds(all, short int) int {
	if testing.Short() {
		return short
	}
	return all
}

func config(dir string) server.Config {
	c := server.DefaultConfig()
	c.DataDir = dir
	c.ClientURLs, c.StatusAddr = "http://127.0.0.1:0", ""
	return c
}

func start(t *testing.T, c server.Config) *server.Server {
	t.Helper()
	return startOn(t, c, server.Host{})
}

func startOn(t *testing.T, c server.Config, host server.Host) *server.Server {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	host.NoSync = true // no test cuts the power
	if c.PeerURLs == "" && c.Lease == server.DefaultConfig().Lease {
		c.Lease = server.MaxLease // a stall of the machine must not end a single member's term
	}
	if host.Dial == nil {
		host.Dial = dialNoStore
	}
	s, err := server.Start(ctx, server.Options{Config: c, Host: host})
	require.NoError(t, err)
	t.Cleanup(func() { stop(t, s) })
	return s
}

// requireNoLongWait fails if a scheduler has waited for a lease or a window of timestamps that lasts
// a minute.
func requireNoLongWait(t *testing.T, began time.Time) {
	t.Helper()
	//elapsed: etcd needs the real clock, and no setting allows a wait that is longer than wait.Deadline
	require.Less(t, time.Since(began), 40*time.Second)
}

// inventedStore begins the address of each store that a test only pretends to run.
const inventedStore = "127.2.0.1:"

// dialNoStore keeps the scheduler from probing the addresses of the tests' invented stores.
func dialNoStore(ctx context.Context, addr string) (net.Conn, error) {
	if strings.HasPrefix(addr, inventedStore) {
		return nil, net.ErrClosed
	}
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

func stop(t *testing.T, s *server.Server) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	require.NoError(t, s.Close(ctx))
}

func dial(t *testing.T, addr string, options ...grpc.DialOption) *grpc.ClientConn {
	t.Helper()
	options = append(options, grpc.WithTransportCredentials(insecure.NewCredentials()))
	conn, err := grpc.NewClient("passthrough:///"+addr, options...)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// rig is a server with a client of its protocol and nothing in between.
type rig struct {
	*server.Server
	pd     pdpb.PDClient
	header *pdpb.RequestHeader
}

func newRig(t *testing.T, c server.Config) *rig {
	t.Helper()
	return rigOf(t, start(t, c))
}

func rigOf(t *testing.T, s *server.Server) *rig {
	t.Helper()
	conn := dial(t, s.Addr(), grpc.WithDefaultCallOptions(codec.CallOption()))
	return &rig{s, pdpb.NewPDClient(conn), &pdpb.RequestHeader{ClusterId: s.ClusterID()}}
}

func (r *rig) allocID(t *testing.T) uint64 {
	t.Helper()
	resp, err := r.pd.AllocID(t.Context(), &pdpb.AllocIDRequest{Header: r.header})
	require.NoError(t, err)
	require.Nil(t, resp.Header.Error)
	return resp.Id
}

// rawStore returns the fields with which a store of this release registers for raw keys.
func rawStore() []byte { return kind.Append(kind.AppendLevel(nil, kind.Level), kind.Raw) }

func (r *rig) putStore(t *testing.T) *metapb.Store {
	t.Helper()
	id := r.allocID(t)
	s := &metapb.Store{Id: id, Address: fmt.Sprint(inventedStore, 20000+id), XXX_unrecognized: rawStore()}
	resp, err := r.pd.PutStore(t.Context(), &pdpb.PutStoreRequest{Header: r.header, Store: s})
	require.NoError(t, err)
	require.Nil(t, resp.Header.Error)
	return s
}

// bootstrap registers three stores and makes the first region.
func (r *rig) bootstrap(t *testing.T) *metapb.Region {
	t.Helper()
	region := &metapb.Region{Id: r.allocID(t), RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}}
	var first *metapb.Store
	for range 3 {
		s := r.putStore(t)
		if first == nil {
			first = s
		}
		region.Peers = append(region.Peers, &metapb.Peer{Id: r.allocID(t), StoreId: s.Id})
	}
	resp, err := r.pd.Bootstrap(t.Context(), &pdpb.BootstrapRequest{Header: r.header, Store: first, Region: region})
	require.NoError(t, err)
	require.Nil(t, resp.Header.Error)
	return region
}

// split reports the first region as split at the keys, leaders on its first peer.
func (r *rig) split(t *testing.T, region *metapb.Region, keys ...string) {
	t.Helper()
	stream, err := r.pd.RegionHeartbeat(t.Context())
	require.NoError(t, err)
	at := ""
	for i, key := range append(keys, "") {
		part := &metapb.Region{
			Id: region.Id, StartKey: []byte(at), EndKey: []byte(key), Peers: region.Peers,
			RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: uint64(1 + len(keys))},
		}
		if i < len(keys) {
			part.Id, part.Peers = r.allocID(t), nil
			for _, p := range region.Peers {
				part.Peers = append(part.Peers, &metapb.Peer{Id: r.allocID(t), StoreId: p.StoreId})
			}
		}
		require.NoError(t, stream.Send(&pdpb.RegionHeartbeatRequest{Header: r.header, Region: part, Leader: part.Peers[0], Term: 6}))
		at = key
	}
	wait.Until(t, "the scheduler knows all regions", func() bool {
		resp, err := r.pd.ScanRegions(t.Context(), &pdpb.ScanRegionsRequest{Header: r.header})
		return err == nil && len(resp.Regions) == len(keys)+1
	})
}
