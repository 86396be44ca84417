package closedrpc

import (
	"context"
	"errors"
	"path"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/closedpb"
	"github.com/flotillakv/flotilla/internal/closedtime"
	"github.com/flotillakv/flotilla/kv/txn"
)

// Service is the service of closed.proto on one store.
type Service struct {
	ClusterID, StoreID uint64
	Txn                *txn.KV // if it is nil or has no closed times, the methods answer Unimplemented

	// Admit returns an error if the cluster holds the other kind of data.
	Admit func(transactional bool) error
}

// Register adds the service to the server of a store.
func (s Service) Register(g grpc.ServiceRegistrar) {
	g.RegisterService(&grpc.ServiceDesc{
		ServiceName: closedpb.Service, HandlerType: (*any)(nil), Metadata: closedpb.File_internal_closedpb_closed_proto.Path(),
		Methods: []grpc.MethodDesc{method(s, closedpb.Pull, s.pull), method(s, closedpb.Ask, s.ask), method(s, closedpb.GetResolved, s.resolved)},
	}, s)
}

func (s Service) pull(ctx context.Context, req *closedpb.PullRequest) (any, error) {
	return s.Txn.Closed().Pull(ctx, req)
}

func (s Service) ask(ctx context.Context, req *closedpb.AskRequest) (any, error) {
	return s.Txn.Closed().Ask(ctx, req)
}

func (s Service) resolved(context.Context, *closedpb.ResolvedRequest) (any, error) {
	resolved, found := s.Txn.ResolvedTime()
	return &closedpb.ResolvedResponse{Time: resolved, Empty: !found}, nil
}

// request is a pointer to a message that names its target.
type request[M any] interface {
	*M
	GetTarget() *closedpb.Target
}

func method[M any, R request[M]](s Service, name string, serve func(context.Context, R) (any, error)) grpc.MethodDesc {
	checked := func(ctx context.Context, req any) (any, error) {
		if err := s.check(req.(R).GetTarget()); err != nil {
			return nil, err
		}
		response, err := serve(ctx, req.(R))
		switch {
		case errors.Is(err, closedtime.ErrInvalid):
			return nil, status.Error(codes.InvalidArgument, err.Error())
		case err != nil:
			return nil, status.Error(codes.Aborted, err.Error())
		}
		return response, nil
	}
	handle := func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
		req := R(new(M))
		if err := decode(req); err != nil {
			return nil, err
		}
		if intercept == nil {
			return checked(ctx, req)
		}
		return intercept(ctx, req, &grpc.UnaryServerInfo{Server: s, FullMethod: name}, checked)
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
	if err := s.Admit(true); err != nil {
		return status.Error(codes.Aborted, err.Error())
	}
	return nil
}
