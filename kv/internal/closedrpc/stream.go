package closedrpc

import (
	"context"
	"errors"
	"io"
	"sync"

	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
)

// askStreams keeps one stream of AskInTurn to each store between two calls.
//
// INVARIANT: every request on an idle stream has had its response. Responses have no ids, so a late
// one would give a later read an index that is too old.
type askStreams struct {
	mu   sync.Mutex
	idle map[uint64]*askStream // by store
}

type askStream struct {
	store  uint64
	conn   *storeconn.Conn
	rpc    closedpb.ClosedTime_AskInTurnClient // nil before the first request
	ctx    context.Context
	cancel context.CancelFunc
}

// exchange sends one request and receives its response, like a unary call.
func (a *askStreams) exchange(ctx context.Context, store uint64, conn *storeconn.Conn, req *closedpb.AskRequest) (*closedpb.AskResponse, error) {
	if s := a.swap(store, nil); s != nil && s.conn == conn {
		if response, err := a.use(ctx, s, req); err == nil || ctx.Err() != nil {
			return response, err
		}
		// The stream may have ended while it was idle, which says nothing about the store now.
	} else if s != nil {
		s.cancel() // it belongs to a connection that was dropped
	}

	s := &askStream{store: store, conn: conn}
	s.ctx, s.cancel = context.WithCancel(context.Background()) // it also ends with the connection
	return a.use(ctx, s, req)
}

// use makes an exchange on a stream, and then keeps or ends the stream.
func (a *askStreams) use(ctx context.Context, s *askStream, req *closedpb.AskRequest) (*closedpb.AskResponse, error) {
	stop := context.AfterFunc(ctx, s.cancel)
	response, err := s.exchange(req)
	if !stop() {
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	if err != nil {
		s.cancel()
		return nil, err
	}

	if surplus := a.swap(s.store, s); surplus != nil {
		surplus.cancel()
	}
	return response, nil
}

// swap replaces the idle stream to a store, and returns the previous one. Both may be nil.
func (a *askStreams) swap(store uint64, s *askStream) *askStream {
	a.mu.Lock()
	defer a.mu.Unlock()

	previous := a.idle[store]
	a.idle[store] = s
	return previous
}

func (s *askStream) exchange(req *closedpb.AskRequest) (_ *closedpb.AskResponse, err error) {
	if s.rpc == nil {
		if s.rpc, err = closedpb.NewClosedTimeClient(s.conn).AskInTurn(s.ctx); err != nil {
			return nil, err
		}
	}
	if err := s.rpc.Send(req); err != nil && !errors.Is(err, io.EOF) { // after io.EOF, Recv has the cause
		return nil, err
	}
	return s.rpc.Recv()
}
