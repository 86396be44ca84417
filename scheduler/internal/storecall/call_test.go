package storecall

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/test/bufconn"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// world is a list of stores, and the servers at their addresses.
type world struct {
	stores    []*cluster.Store
	listeners sync.Map // by address
}

func (w *world) add(addr string) *metapb.Store {
	meta := &metapb.Store{Id: uint64(len(w.stores) + 1), Address: addr}
	w.stores = append(w.stores, &cluster.Store{Meta: meta})
	return meta
}

func (w *world) serve(t *testing.T, addr string) *grpc.Server {
	l, g := bufconn.Listen(1<<16), grpc.NewServer()
	healthpb.RegisterHealthServer(g, health.NewServer())
	w.listeners.Store(addr, l)
	go func() { _ = g.Serve(l) }()
	t.Cleanup(g.Stop)
	return g
}

func (w *world) pool(ctx context.Context) *Pool {
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		if l, ok := w.listeners.Load(addr); ok {
			return l.(*bufconn.Listener).DialContext(ctx)
		}
		return nil, net.ErrClosed
	}
	return New(ctx, Options{
		Stores: func() []*cluster.Store { return w.stores }, Env: env.Real(),
		Dial: []grpc.DialOption{grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials())},
	})
}

func check(ctx context.Context, _ uint64, conn Conn) (*grpc.ClientConn, error) {
	_, err := healthpb.NewHealthClient(conn).Check(ctx, new(healthpb.HealthCheckRequest))
	return conn.(*grpc.ClientConn), err
}

func TestEachStoreHasItsOwnResult(t *testing.T) {
	var w world
	w.add("up")
	w.add("dead")
	w.add("removed").State = metapb.StoreState_Tombstone
	w.serve(t, "up")
	p := w.pool(t.Context())

	results := All(t.Context(), p, time.Minute, check)
	require.Len(t, results, 2)
	require.NoError(t, results[0].Err)
	require.Equal(t, "the scheduler cannot reach the store", Why(results[1].Err))

	results = Some(t.Context(), p, []uint64{9, 3, 1}, time.Minute, func(ctx context.Context, _ uint64, conn Conn) (*grpc.ClientConn, error) {
		return nil, conn.Invoke(ctx, "/newer.Service/Method", new(healthpb.HealthCheckRequest), new(healthpb.HealthCheckResponse))
	})
	require.ErrorIs(t, results[0].Err, ErrNoStore)
	require.ErrorIs(t, results[1].Err, ErrNoStore)
	require.True(t, NotOffered(results[2].Err), results[2].Err)
}

func TestARestartedStoreIsReachedWithTheNextCall(t *testing.T) {
	var w world
	w.add("a")
	p := w.pool(t.Context())
	require.Error(t, All(t.Context(), p, time.Minute, check)[0].Err)
	w.serve(t, "a")
	require.NoError(t, All(t.Context(), p, time.Minute, check)[0].Err)
}

func TestConnectionsAreKeptUntilTheyAreObsolete(t *testing.T) {
	var w world
	moves, leaves := w.add("a"), w.add("b")
	w.add("c")
	for _, addr := range []string{"a", "b", "c", "d"} {
		w.serve(t, addr)
	}
	term, end := context.WithCancel(t.Context())
	defer end()
	p := w.pool(term)
	before := All(t.Context(), p, time.Minute, check)
	moves.Address, leaves.State = "d", metapb.StoreState_Tombstone
	after := All(t.Context(), p, time.Minute, check)
	require.Equal(t, connectivity.Shutdown, before[0].Value.GetState())
	require.Equal(t, connectivity.Shutdown, before[1].Value.GetState())
	require.Equal(t, "passthrough:///d", after[0].Value.Target())
	require.Same(t, before[2].Value, after[1].Value)

	end()
	wait.Until(t, "the connection is closed", func() bool { return after[1].Value.GetState() == connectivity.Shutdown })
	require.ErrorIs(t, All(t.Context(), p, time.Minute, check)[0].Err, errTermEnded)
}

func TestATimeoutDoesNotEndTheCallsOfOthers(t *testing.T) {
	var w world
	w.add("a")
	w.serve(t, "a")
	p := w.pool(t.Context())
	patient := All(t.Context(), p, time.Minute, func(ctx context.Context, id uint64, conn Conn) (*grpc.ClientConn, error) {
		hasty := All(ctx, p, time.Millisecond, func(ctx context.Context, id uint64, conn Conn) (*grpc.ClientConn, error) {
			<-ctx.Done()
			return check(ctx, id, conn)
		})
		if why := Why(hasty[0].Err); why != "the store did not respond in time" {
			t.Error(why)
		}
		return check(ctx, id, conn)
	})
	require.NoError(t, patient[0].Err)
	require.Equal(t, connectivity.Shutdown, patient[0].Value.GetState(), "the last user closes it")
}

func TestAConnectionToAnotherStoreIsDropped(t *testing.T) {
	var w world
	w.add("a")
	results := All(t.Context(), w.pool(t.Context()), time.Minute, func(_ context.Context, _ uint64, conn Conn) (*grpc.ClientConn, error) {
		return conn.(*grpc.ClientConn), storeconn.Identity{ClusterID: 7, StoreID: 2}.Check(7, 1)
	})
	require.Equal(t, connectivity.Shutdown, results[0].Value.GetState())
}
