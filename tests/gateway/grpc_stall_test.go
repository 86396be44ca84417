package gateway

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/gateway"
	pb "github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/testcluster"
)

var (
	megabytePut = &pb.PutRequest{Key: []byte("large"), Value: make([]byte, 1<<20)}
	megabyteGet = &pb.GetRequest{Key: megabytePut.Key}
)

// pausingConn stops within a megabyte, but after more than a gateway takes of a request without memory.
type pausingConn struct {
	net.Conn
	sent   int
	pause  func()
	resume <-chan struct{}
}

func (c *pausingConn) Write(p []byte) (int, error) {
	if c.sent += len(p); c.sent > 200<<10 {
		c.pause()
		<-c.resume
	}
	return c.Conn.Write(p)
}

// pausedPut returns a put that the gateway has admitted, and whose rest is sent after resume.
func pausedPut(t *testing.T, addr string) (_ grpc.ClientStream, resume func()) {
	paused, pause := context.WithCancel(rpcContext(t))
	resumed, resume := context.WithCancel(t.Context())
	conn := dialGateway(t, addr, grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		return &pausingConn{Conn: conn, pause: pause, resume: resumed.Done()}, err
	}))
	put := beginRPC(rpcContext(t), t, conn, "Put", megabytePut)
	context.AfterFunc(put.Context(), pause) // the gateway may close the connection first
	<-paused.Done()
	return put, resume
}

// unreadGet returns the connection of a get whose response has begun, or has failed.
func unreadGet(ctx context.Context, t *testing.T, addr string) *grpc.ClientConn {
	conn := dialGateway(t, addr, grpc.WithStaticStreamWindowSize(64<<10))
	_, err := beginRPC(ctx, t, conn, "Get", megabyteGet).Header()
	require.NoError(t, err)
	return conn
}

func TestGRPCCountsUnfinishedMessages(t *testing.T) {
	t.Parallel()
	cluster := testcluster.Start(t, testcluster.Stores(1))
	g := startGateway(t, cluster.Endpoint(), func(o *gateway.Options) { o.Memory, o.Stall = 3<<19, time.Hour })
	ctx := rpcContext(t)
	requireWaits := func(method string, request any) {
		t.Helper()
		short, cancel := context.WithTimeout(ctx, 250*time.Millisecond)
		defer cancel()
		require.Error(t, g.conn.Invoke(short, method, request, new(pb.GetResponse)))
	}

	put, resume := pausedPut(t, g.Addr())
	_, err := g.kv.Put(ctx, &pb.PutRequest{Key: []byte("small")})
	require.NoError(t, err)
	requireWaits(pb.KV_Put_FullMethodName, megabytePut)
	resume()
	require.NoError(t, put.RecvMsg(new(pb.PutResponse)))

	for _, closes := range []bool{false, true} {
		call, cancel := context.WithCancel(ctx)
		defer cancel()
		conn := unreadGet(call, t, g.Addr())
		requireWaits(pb.KV_Get_FullMethodName, megabyteGet)
		if closes {
			require.NoError(t, conn.Close())
		}
		cancel()
		_, err = g.kv.Get(ctx, megabyteGet)
		require.NoError(t, err)
	}
}

func TestGRPCDisconnectsAClientThatStalls(t *testing.T) {
	t.Parallel()
	cluster, ctx := testcluster.Start(t, testcluster.Stores(1)), rpcContext(t)
	require.NoError(t, cluster.Client().Put(ctx, megabytePut.Key, megabytePut.Value))
	g := startGateway(t, cluster.Endpoint(), func(o *gateway.Options) { o.Stall = 200 * time.Millisecond })
	require.True(t, unreadGet(t.Context(), t, g.Addr()).WaitForStateChange(ctx, connectivity.Ready))

	put, resume := pausedPut(t, g.Addr())
	g.awaitMetric(`flotilla_gateway_requests_total{call="put",`)
	resume()
	require.Equal(t, codes.Unavailable, status.Code(put.RecvMsg(new(pb.PutResponse))))
}
