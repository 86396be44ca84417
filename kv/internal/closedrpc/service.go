package closedrpc

import (
	"context"
	"errors"
	"io"
	"path"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/closedpb"
	"github.com/flotillakv/flotilla/internal/closedtime"
	"github.com/flotillakv/flotilla/kv/internal/intake"
	"github.com/flotillakv/flotilla/kv/txn"
)

// Service is the service of closed.proto on one store.
type Service struct {
	ClusterID, StoreID uint64
	Txn                *txn.KV // if it is nil or has no closed times, the methods answer Unimplemented

	// Admit returns an error if the cluster holds the other kind of data.
	Admit func(transactional bool) error

	// Load counts the questions that may wait. They use the engine, so a store that stops waits for them.
	Load *intake.Load

	// Stopping ends the streams of other stores when it is closed. May be nil.
	Stopping <-chan struct{}
}

// Register adds the service to the server of a store.
func (s Service) Register(g grpc.ServiceRegistrar) {
	g.RegisterService(&grpc.ServiceDesc{
		ServiceName: closedpb.Service, HandlerType: (*any)(nil), Metadata: closedpb.File_internal_closedpb_closed_proto.Path(),
		Methods: []grpc.MethodDesc{method(s, closedpb.Pull, s.pull), method(s, closedpb.Ask, s.ask), method(s, closedpb.GetResolved, s.resolved)},
		Streams: []grpc.StreamDesc{{StreamName: path.Base(closedpb.AskInTurn), Handler: s.askInTurn, ClientStreams: true, ServerStreams: true}},
	}, s)
}

// pull is served in a raw cluster too, whose watches need closed times.
func (s Service) pull(ctx context.Context, req *closedpb.PullRequest) (any, error) {
	return s.Txn.Closed().Pull(ctx, req)
}

func (s Service) ask(ctx context.Context, req *closedpb.AskRequest) (any, error) {
	if err := s.Admit(true); err != nil {
		return nil, err
	}
	if req.Wait {
		if err := s.Load.Begin(); err != nil {
			return nil, err
		}
		defer s.Load.End()
	}
	return s.Txn.Closed().Ask(ctx, req)
}

// askInTurn serves a stream until it fails or the store stops. Only the handler's return interrupts
// RecvMsg, so another goroutine does the work.
func (s Service) askInTurn(_ any, stream grpc.ServerStream) error {
	ended := make(chan error, 1)
	go func() { ended <- s.answerAll(stream) }()
	select {
	case err := <-ended:
		return err
	case <-s.Stopping:
		return status.Error(codes.Unavailable, "the store is stopping")
	}
}

func (s Service) answerAll(stream grpc.ServerStream) error {
	for {
		req := new(closedpb.AskRequest)
		if err := stream.RecvMsg(req); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		response, err := checked(stream.Context(), s, req, s.ask)
		if err != nil {
			return err
		}
		if err := stream.SendMsg(response); err != nil {
			return err
		}
	}
}

func (s Service) resolved(context.Context, *closedpb.ResolvedRequest) (any, error) {
	if err := s.Admit(true); err != nil {
		return nil, err
	}
	resolved, found := s.Txn.ResolvedTime()
	return &closedpb.ResolvedResponse{Time: resolved, Empty: !found}, nil
}

// request is a pointer to a message that names its target.
type request[M any] interface {
	*M
	GetTarget() *closedpb.Target
}

// checked serves a request if it is meant for this store, and gives an error its gRPC code.
func checked[M any, R request[M]](ctx context.Context, s Service, req R, serve func(context.Context, R) (any, error)) (any, error) {
	if err := s.check(req.GetTarget()); err != nil {
		return nil, err
	}
	response, err := serve(ctx, req)
	switch {
	case errors.Is(err, closedtime.ErrInvalid):
		return nil, status.Error(codes.InvalidArgument, err.Error())
	case err != nil:
		return nil, status.Error(codes.Aborted, err.Error())
	}
	return response, nil
}

func method[M any, R request[M]](s Service, name string, serve func(context.Context, R) (any, error)) grpc.MethodDesc {
	call := func(ctx context.Context, req any) (any, error) { return checked(ctx, s, req.(R), serve) }
	handle := func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
		req := R(new(M))
		if err := decode(req); err != nil {
			return nil, err
		}
		if intercept == nil {
			return call(ctx, req)
		}
		return intercept(ctx, req, &grpc.UnaryServerInfo{Server: s, FullMethod: name}, call)
	}
	return grpc.MethodDesc{MethodName: path.Base(name), Handler: handle}
}

func (s Service) check(t *closedpb.Target) error {
	if t.GetClusterId() != s.ClusterID || t.GetStoreId() != s.StoreID {
		return status.Errorf(codes.FailedPrecondition, "store %d of cluster %d has this address", s.StoreID, s.ClusterID)
	}
	if s.Txn == nil || s.Txn.Closed() == nil {
		return status.Error(codes.Unimplemented, "closed times are not offered")
	}
	return nil
}
