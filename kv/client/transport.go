package client

import (
	"context"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/pkg/errors"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/kv/client/internal/stream"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// Transport carries requests to stores in place of gRPC. A client with a Transport waits
// only through it, its [Locator] and Options.Env, so a simulation can run the client. Commands
// that BatchCommands lacks, such as compare-and-swap, are refused.
type Transport interface {
	// Call returns the store's response. After an error the store may or may not have
	// received the request. Call must limit its own wait.
	Call(ctx context.Context, store uint64, request *tikvpb.BatchCommandsRequest_Request) (*tikvpb.BatchCommandsResponse_Response, error)
}

// link is the way to one store.
type link interface {
	// exchange sends the command and waits for its answer.
	exchange(ctx context.Context, r *region, cmd command) (answer, error)
}

func (c *Client) connect(ctx context.Context, store uint64) (link, error) {
	if c.options.Transport != nil {
		return transportLink{c.options.Transport}, closedError(c.ctx, c.ctx.Err())
	}
	s, err := c.stores.get(ctx, store)
	if err != nil {
		return nil, err
	}
	return s, nil
}

type transportLink struct{ Transport }

func (l transportLink) exchange(ctx context.Context, r *region, cmd command) (answer, error) {
	request, _ := wire.Request(cmd, r.Context)
	if request == nil {
		return nil, status.Error(codes.Unimplemented, "the client's Transport carries no unary calls")
	}
	response, err := l.Call(ctx, r.Peer.StoreId, request)
	if err != nil {
		return nil, &stream.Lost{Cause: err}
	}
	if a := stream.Unpack(response); a != nil {
		return a, nil
	}
	return nil, &stream.Lost{Cause: stream.ErrUnknownKind}
}

func (s *store) exchange(ctx context.Context, r *region, cmd command) (answer, error) {
	c := s.client
	lane := s.lane(c.tickets.Add(1))
	request, bytes := wire.Request(cmd, r.Context)
	if request == nil {
		ctx, cancel := context.WithTimeout(ctx, c.options.Patience)
		defer cancel()
		c.watch(ctx, &unaryCall{region: r, sentAt: c.options.Env.Now(), cancel: cancel})
		return callUnary(ctx, cmd, lane, r)
	}
	return lane.Call(ctx, r, request, bytes)
}

// callUnary makes a unary call. Its error distinguishes a request that was not sent from
// one whose response was lost.
func callUnary(ctx context.Context, cmd command, l *lane, r *region) (answer, error) {
	var reached peer.Peer
	a, err := wire.Call(ctx, cmd, l.RPC, r.Context, grpc.Peer(&reached))
	switch {
	case err == nil:
		return a, nil
	case reached.Addr == nil:
		return nil, errors.WithMessage(stream.ErrNotSent, err.Error())
	}
	return nil, &stream.Lost{Cause: err}
}
