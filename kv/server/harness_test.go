package server_test

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/raftstore/region"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	cluster, storeID, regionID, peerID = 77, 1, 7, 8
	patience                           = wait.Deadline
)

// rig is a served store and a connection to it.
type rig struct {
	server *server.Server
	tikvpb.TikvClient
	conn     *grpc.ClientConn
	grpc     *grpc.Server
	addr     string
	local    *local.Backend
	registry *prometheus.Registry
}

// start serves one region over all keys from memory; change may alter the
// options, for instance wrap the backend.
func start(t testing.TB, change func(*server.Options), more ...grpc.ServerOption) *rig {
	t.Helper()
	engine := memdb.New(memdb.Options{})
	r := &rig{local: local.New(engine, local.WholeRange(regionID, peerID, storeID), storeID), registry: prometheus.NewRegistry()}
	o := server.Options{StoreID: storeID, ClusterID: cluster, Backend: r.local, Metrics: r.registry}
	o.Split = func(context.Context, region.Ref, [][]byte, bool) ([]*metapb.Region, error) {
		return []*metapb.Region{local.WholeRange(regionID, peerID, storeID)}, nil
	}
	o.Txn = txn.New(r.local, txn.Options{Locks: memlock.NewTable(0)})
	if change != nil {
		change(&o)
	}
	r.server = server.New(o)
	options, err := r.server.GRPCOptions(nil, nil)
	require.NoError(t, err)
	r.grpc = grpc.NewServer(append(options, more...)...)
	r.server.Register(r.grpc)
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	r.addr = lis.Addr().String()
	var serving sync.WaitGroup
	serving.Go(func() { _ = r.grpc.Serve(lis) }) // ends with Stop

	r.conn, err = grpc.NewClient(r.addr, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(codec.CallOption(), grpc.MaxCallRecvMsgSize(1<<30)))
	require.NoError(t, err)
	r.TikvClient = tikvpb.NewTikvClient(r.conn)
	t.Cleanup(func() {
		require.NoError(t, r.conn.Close())
		ended, cancel := context.WithCancel(context.Background())
		cancel() // nobody waits for answers
		require.NoError(t, r.server.Stop(ended, r.grpc))
		serving.Wait()
		r.server.Close()
		require.NoError(t, engine.Close())
	})
	return r
}

// kctx is the context of a good request.
func kctx() *kvrpcpb.Context {
	return &kvrpcpb.Context{
		RegionId: regionID, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1},
		Peer: &metapb.Peer{Id: peerID, StoreId: storeID}, ClusterId: cluster,
	}
}

// lane is the client's end of a BatchCommands stream.
type lane struct {
	tikvpb.Tikv_BatchCommandsClient
	t    testing.TB
	next uint64
}

func (r *rig) open(t testing.TB) *lane {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	t.Cleanup(cancel)
	stream, err := r.BatchCommands(ctx)
	require.NoError(t, err)
	return &lane{Tikv_BatchCommandsClient: stream, t: t, next: 1}
}

// send sends one frame and returns the id of its first command.
func (l *lane) send(requests ...*tikvpb.BatchCommandsRequest_Request) uint64 {
	l.t.Helper()
	first := l.next
	f := &tikvpb.BatchCommandsRequest{Requests: requests}
	for range requests {
		f.RequestIds = append(f.RequestIds, l.next)
		l.next++
	}
	require.NoError(l.t, l.Send(f))
	return first
}

// collect receives n answers, each id once.
func (l *lane) collect(n int) map[uint64]*tikvpb.BatchCommandsResponse_Response {
	l.t.Helper()
	got := make(map[uint64]*tikvpb.BatchCommandsResponse_Response, n)
	for len(got) < n {
		f, err := l.Recv()
		require.NoError(l.t, err)
		require.Len(l.t, f.Responses, len(f.RequestIds))
		for i, id := range f.RequestIds {
			if got[id] != nil {
				l.t.Fatalf("command %d is answered twice", id)
			}
			got[id] = f.Responses[i]
		}
	}
	return got
}

// call sends one command and returns its answer.
func (l *lane) call(r *tikvpb.BatchCommandsRequest_Request) *tikvpb.BatchCommandsResponse_Response {
	l.t.Helper()
	id := l.send(r)
	return l.collect(1)[id]
}

func getCmd(key string) *tikvpb.BatchCommandsRequest_Request {
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawGet{
		RawGet: &kvrpcpb.RawGetRequest{Context: kctx(), Key: []byte(key)},
	}}
}

func putCmd(key, value string) *tikvpb.BatchCommandsRequest_Request {
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawPut{
		RawPut: &kvrpcpb.RawPutRequest{Context: kctx(), Key: []byte(key), Value: []byte(value)},
	}}
}

func deleteCmd(key string) *tikvpb.BatchCommandsRequest_Request {
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawDelete{
		RawDelete: &kvrpcpb.RawDeleteRequest{Context: kctx(), Key: []byte(key)},
	}}
}

func emptyCmd(id uint64, delay time.Duration) *tikvpb.BatchCommandsRequest_Request {
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_Empty{
		Empty: &tikvpb.BatchCommandsEmptyRequest{TestId: id, DelayTime: uint64(delay.Milliseconds())},
	}}
}

// faulty is a backend whose calls can be held back or fail.
type faulty struct {
	backend.Backend
	snapshot func(ctx context.Context) error
	write    func(ctx context.Context) error
}

// healthOf is what the health service says.
func healthOf(t *testing.T, r *rig) string {
	t.Helper()
	resp, err := grpc_health_v1.NewHealthClient(r.conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
	require.NoError(t, err)
	return resp.Status.String()
}
