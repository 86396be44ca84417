package closedrpc

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
)

// maxResponse admits the full list of two million regions.
const maxResponse = 64 << 20

// redialPause is how long calls fail at once after a store was unreachable.
const redialPause = 100 * time.Millisecond

// Stores implements closedtime.Stores. It connects to a store at the first call.
type Stores struct {
	cluster uint64
	conns   *storeconn.Pool
	asking  askStreams
}

// NewStores returns the other stores of a cluster. Their connections are closed when ctx ends.
func NewStores(ctx context.Context, cluster uint64, o storeconn.Options) *Stores {
	o.RedialPause = redialPause
	o.Dial = append([]grpc.DialOption{
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponse)),
		grpc.WithInitialWindowSize(2 << 20), // fixed windows spare the pings that measure the bandwidth
		grpc.WithInitialConnWindowSize(2 << 20),
	}, o.Dial...)

	conns := storeconn.New(o)
	context.AfterFunc(ctx, conns.Close)
	return &Stores{cluster: cluster, conns: conns, asking: askStreams{idle: map[uint64]*askStream{}}}
}

// Pull implements closedtime.Stores.
func (s *Stores) Pull(ctx context.Context, store uint64, req *closedpb.PullRequest) (*closedpb.PullResponse, error) {
	conn, err := s.conns.Acquire(ctx, store)
	if err != nil {
		return nil, err
	}

	req.Target = &closedpb.Target{ClusterId: s.cluster, StoreId: store}
	response, err := closedpb.NewClosedTimeClient(conn).Pull(ctx, req)
	conn.Release(storeconn.Unreachable(err))
	return response, err
}

// Ask implements closedtime.Stores.
func (s *Stores) Ask(ctx context.Context, store uint64, req *closedpb.AskRequest) (*closedpb.AskResponse, error) {
	conn, err := s.conns.Acquire(ctx, store)
	if err != nil {
		return nil, err
	}

	req.Target = &closedpb.Target{ClusterId: s.cluster, StoreId: store}
	var response *closedpb.AskResponse
	if req.Wait {
		response, err = closedpb.NewClosedTimeClient(conn).Ask(ctx, req)
	} else {
		response, err = s.asking.exchange(ctx, store, conn, req)
	}

	// A question may wait for writes, or have the short deadline of a client's read. Its time-out
	// therefore says nothing about the connection.
	conn.Release(storeconn.Unreachable(err) && status.Code(err) != codes.DeadlineExceeded)
	return response, err
}
