package closedrpc

import (
	"context"
	"errors"
	"io"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/closedpb"
)

// askStreams keeps a connection's stream of AskInTurn between two calls.
//
// INVARIANT: every request on the idle stream has had its response. Responses have no ids, so a late
// one would give a later read an index that is too old.
type askStreams struct{ idle atomic.Pointer[askStream] }

type askStream struct {
	rpc    grpc.ClientStream // nil before the first request
	ctx    context.Context
	cancel context.CancelFunc
}

// exchange sends one request and receives its response, like a unary call.
func (a *askStreams) exchange(ctx context.Context, conn *grpc.ClientConn, req, response any) error {
	if s := a.idle.Swap(nil); s != nil {
		if err := a.use(ctx, s, conn, req, response); err == nil || ctx.Err() != nil {
			return err
		}
		// The stream may have ended while it was idle, which says nothing about the store now.
	}
	s := new(askStream)
	s.ctx, s.cancel = context.WithCancel(context.Background()) // it also ends with the connection
	return a.use(ctx, s, conn, req, response)
}

// use makes an exchange on a stream, and then keeps or ends the stream.
func (a *askStreams) use(ctx context.Context, s *askStream, conn *grpc.ClientConn, req, response any) error {
	stop := context.AfterFunc(ctx, s.cancel)
	err := s.exchange(conn, req, response)
	if !stop() {
		return status.FromContextError(ctx.Err()).Err()
	}
	if err != nil || !a.idle.CompareAndSwap(nil, s) {
		s.cancel()
	}
	return err
}

func (s *askStream) exchange(conn *grpc.ClientConn, req, response any) (err error) {
	if s.rpc == nil {
		if s.rpc, err = conn.NewStream(s.ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, closedpb.AskInTurn); err != nil {
			return err
		}
	}
	if err := s.rpc.SendMsg(req); err != nil && !errors.Is(err, io.EOF) { // after io.EOF, RecvMsg has the cause
		return err
	}
	return s.rpc.RecvMsg(response)
}
