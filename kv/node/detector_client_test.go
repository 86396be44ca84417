package node

import (
	"context"
	"net"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/pb/waitpb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/scheduler/client"
)

func TestOnlyANewConnectionOutlastsTimeouts(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0") // the interceptor answers in its place
	require.NoError(t, err)
	defer listener.Close()
	outcome, searches := codes.OK, 0
	answer := func(context.Context, string, any, any, *grpc.ClientConn, grpc.UnaryInvoker, ...grpc.CallOption) error {
		return status.Error(outcome, "")
	}
	c := &detectorClient{
		own: &detectorService{leads: func() bool { return false }},
		locate: func(context.Context, []byte) (*client.Region, error) {
			searches++
			return &client.Region{Leader: new(metapb.Peer)}, nil
		},
		conns: storeconn.New(storeconn.Options{
			Resolve: func(context.Context, uint64) (string, error) { return listener.Addr().String(), nil },
			Dial:    []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithUnaryInterceptor(answer)},
		}),
	}
	defer c.Close()
	const late, moved = codes.DeadlineExceeded, codes.FailedPrecondition
	for i, step := range []struct {
		outcome  codes.Code
		searches int
	}{{late, 1}, {codes.OK, 1}, {late, 1}, {moved, 2}, {late, 3}, {late, 3}, {late, 3}, {late, 3}, {codes.OK, 4}} {
		outcome = step.outcome
		_, err := c.Detect(t.Context(), new(waitpb.Report))
		require.Equal(t, step.outcome, status.Code(err), i)
		require.Equal(t, step.searches, searches, i)
	}
}
