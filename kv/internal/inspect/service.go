package inspect

import (
	"context"
	"path"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/inspectpb"
	"github.com/flotillakv/flotilla/kv/internal/slowlog"
)

// Service serves one store.
type Service struct {
	StoreID uint64
	Slow    *slowlog.Log

	// Replica returns nil if the store has no replica of the region. The field may be nil.
	Replica func(region uint64) *inspectpb.ReplicaResponse
}

// Register adds the service to g.
func (s Service) Register(g *grpc.Server) {
	g.RegisterService(&grpc.ServiceDesc{
		ServiceName: inspectpb.Service,
		Methods:     []grpc.MethodDesc{method(s.StoreID, inspectpb.SlowRequests, s.slowRequests), method(s.StoreID, inspectpb.Replica, s.replica)},
	}, nil)
}

func (s Service) slowRequests(r *inspectpb.SlowRequestsRequest) (any, error) {
	return s.Slow.After(r.After), nil
}

func (s Service) replica(r *inspectpb.ReplicaRequest) (any, error) {
	if s.Replica != nil {
		if found := s.Replica(r.RegionId); found != nil {
			return found, nil
		}
	}
	return nil, status.Errorf(codes.NotFound, "store %d has no replica of region %d", s.StoreID, r.RegionId)
}

// request is a pointer to a message that names a store.
type request[M any] interface {
	*M
	GetStoreId() uint64
}

// method describes a unary method. It rejects requests for another store, which may have had this
// store's address before.
func method[M any, R request[M]](store uint64, name string, serve func(R) (any, error)) grpc.MethodDesc {
	checked := func(_ context.Context, r any) (any, error) {
		if asked := r.(R).GetStoreId(); asked != store {
			return nil, status.Errorf(codes.FailedPrecondition, "the request is for store %d, this is store %d", asked, store)
		}
		return serve(r.(R))
	}
	return grpc.MethodDesc{
		MethodName: path.Base(name),
		Handler: func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
			r := R(new(M))
			if err := decode(r); err != nil {
				return nil, err
			}
			if intercept == nil {
				return checked(ctx, r)
			}
			return intercept(ctx, r, &grpc.UnaryServerInfo{FullMethod: name}, checked)
		},
	}
}
