package storequery

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/storecall"
)

const clusterID = 7

// world is a cluster of fake stores with the ids 1 and up. They share a server in memory.
type world struct {
	t    testing.TB
	pool *storecall.Pool
	slow *Slow

	mu     sync.Mutex
	stores []*fakeStore
	clock  int64
	sent   int // requests in all responses
}

type fakeStore struct {
	run       uint64
	requests  [][]byte
	threshold time.Duration
	replica   *inspectpb.ReplicaResponse
	resolved  uint64
	fails     codes.Code
	hangs     bool
	removed   bool
	calls     int
}

func newWorld(t testing.TB, stores int) *world {
	w := &world{t: t}
	for range stores {
		w.stores = append(w.stores, &fakeStore{run: 1, threshold: time.Second})
	}
	l, g := bufconn.Listen(1<<16), grpc.NewServer(grpc.UnknownServiceHandler(w.serve))
	go func() { _ = g.Serve(l) }()
	t.Cleanup(g.Stop)
	term, end := context.WithCancel(context.Background())
	t.Cleanup(end)
	w.pool = storecall.New(term, storecall.Options{Stores: w.list, Env: env.Real(), Dial: []grpc.DialOption{
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) }),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
	}})
	w.slow = NewSlow(term, SlowOptions{ClusterID: clusterID, Stores: w.list, Pool: w.pool, Env: env.Real()})
	return w
}

func (w *world) list() (stores []*cluster.Store) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, s := range w.stores {
		meta := &metapb.Store{Id: uint64(i + 1), Address: "store"}
		if s.removed {
			meta.State = metapb.StoreState_Tombstone
		}
		stores = append(stores, &cluster.Store{Meta: meta})
	}
	return stores
}

func (w *world) change(store uint64, do func(*fakeStore)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do(w.stores[store-1])
}

// record gives a store a slow request, and returns its time.
func (w *world) record(store, region uint64) (unixNanos int64) {
	w.change(store, func(s *fakeStore) {
		w.clock++
		data, err := proto.Marshal(&inspectpb.SlowRequest{
			UnixNanos: w.clock, Method: "RawPut", RegionId: region, Address: "10.0.0.9:51234", Certificate: "shop", PhaseNanos: []int64{5e8, 0, 1e9},
		})
		require.NoError(w.t, err)
		s.requests, unixNanos = append(s.requests, data), w.clock
	})
	return unixNanos
}

// resolvedRequest names its store as the other requests do.
type resolvedRequest struct{ *closedpb.ResolvedRequest }

func (r resolvedRequest) GetClusterId() uint64 { return r.Target.GetClusterId() }
func (r resolvedRequest) GetStoreId() uint64   { return r.Target.GetStoreId() }

func (w *world) serve(_ any, stream grpc.ServerStream) error {
	var request interface {
		GetClusterId() uint64
		GetStoreId() uint64
	} = new(inspectpb.SlowRequestsRequest)
	switch method, _ := grpc.MethodFromServerStream(stream); method {
	case inspectpb.Inspect_Replica_FullMethodName:
		request = new(inspectpb.ReplicaRequest)
	case closedpb.ClosedTime_GetResolved_FullMethodName:
		request = resolvedRequest{new(closedpb.ResolvedRequest)}
	}
	if err := stream.RecvMsg(request); err != nil {
		return err
	}
	if request.GetClusterId() != clusterID {
		return status.Error(codes.FailedPrecondition, "the request does not name the cluster")
	}

	var s fakeStore
	w.change(request.GetStoreId(), func(of *fakeStore) {
		of.calls++
		s = *of
	})
	if s.hangs {
		<-stream.Context().Done()
		return status.FromContextError(stream.Context().Err()).Err()
	}
	if s.fails != codes.OK {
		return status.Error(s.fails, "it fails")
	}
	if _, ok := request.(resolvedRequest); ok {
		return stream.SendMsg(&closedpb.ResolvedResponse{Time: s.resolved})
	}
	slow, ok := request.(*inspectpb.SlowRequestsRequest)
	if !ok {
		return stream.SendMsg(s.replica)
	}
	fresh := s.requests
	if slow.After.GetRun() == s.run {
		fresh = fresh[slow.After.Count:]
	}
	fresh = newest(fresh, inspectpb.Kept)
	w.change(slow.StoreId, func(*fakeStore) { w.sent += len(fresh) })
	return stream.SendMsg(&inspectpb.SlowRequestsResponse{
		Cursor: &inspectpb.Cursor{Run: s.run, Count: uint64(len(s.requests))}, ThresholdNanos: int64(s.threshold),
		Requests: fresh, Phases: []string{"latch", "raft", "newer"},
	})
}
