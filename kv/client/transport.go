package client

import (
	"context"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/kv/client/driver"
	"github.com/flotillakv/flotilla/kv/client/internal/connections"
	"github.com/flotillakv/flotilla/kv/client/internal/stream"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// connect returns the connections to a store, or nil if the client has a Transport.
func (c *Client) connect(ctx context.Context, store uint64) (*connections.Store, error) {
	if c.options.Transport != nil {
		return nil, closedError(c.ctx, c.ctx.Err())
	}
	return c.stores.Get(ctx, store)
}

func callTransport(ctx context.Context, t driver.Transport, store uint64, request *tikvpb.BatchCommandsRequest_Request) (answer, error) {
	if request == nil {
		return nil, status.Error(codes.Unimplemented, "the client's Transport carries no unary calls")
	}
	response, err := t.Call(ctx, store, request)
	if err != nil {
		return nil, &stream.Lost{Cause: err}
	}
	if a := stream.Unpack(response); a != nil {
		return a, nil
	}
	return nil, &stream.Lost{Cause: stream.ErrUnknownKind}
}

// exchange sends the command to a store from connect, and waits for its answer.
func (c *Client) exchange(ctx context.Context, s *connections.Store, r *region, cmd command) (answer, error) {
	header := c.scope.Context(ctx, r, cmd)
	request, bytes := wire.Request(cmd, header)
	if s == nil {
		return callTransport(ctx, c.options.Transport, r.Peer.StoreId, request)
	}
	lane := s.Lane(c.tickets.Add(1))
	if request == nil {
		ctx, cancel := c.stores.Unary(ctx, r)
		defer cancel()
		return wire.CallUnary(ctx, cmd, lane, header)
	}
	return lane.Call(ctx, r, request, bytes)
}
