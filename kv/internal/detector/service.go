package detector

import (
	"context"
	"path"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/waitgraph"
	"github.com/flotillakv/flotilla/internal/waitpb"
)

// Service implements wait.proto for one store.
type Service struct {
	ClusterID uint64
	Leads     func() bool // reports whether the store leads the first region

	mu    sync.Mutex
	graph waitgraph.Graph
}

// Register adds the service to g.
func (s *Service) Register(g grpc.ServiceRegistrar) {
	g.RegisterService(&grpc.ServiceDesc{
		ServiceName: waitpb.Service, HandlerType: (*any)(nil),
		Methods: []grpc.MethodDesc{{MethodName: path.Base(waitpb.Detect), Handler: s.handle}},
	}, s)
}

func (s *Service) handle(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
	report := new(waitpb.Report)
	if err := decode(report); err != nil {
		return nil, err
	}
	detect := func(ctx context.Context, _ any) (any, error) { return s.detect(ctx, report) }
	if intercept == nil {
		return detect(ctx, report)
	}
	return intercept(ctx, report, &grpc.UnaryServerInfo{Server: s, FullMethod: waitpb.Detect}, detect)
}

func (s *Service) detect(ctx context.Context, r *waitpb.Report) (*waitpb.Reply, error) {
	if r.ClusterId != s.ClusterID {
		return nil, status.Errorf(codes.FailedPrecondition, "the report is for cluster %d, this is cluster %d", r.ClusterId, s.ClusterID)
	}
	if len(r.Edges) > waitgraph.MostEdges {
		return nil, status.Errorf(codes.InvalidArgument, "a report of %d waits, the limit is %d", len(r.Edges), waitgraph.MostEdges)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := ctx.Err(); err != nil { // the store may have sent a newer report
		return nil, status.FromContextError(err).Err()
	}
	if !s.Leads() {
		s.graph = waitgraph.Graph{}
		return nil, status.Error(codes.FailedPrecondition, "this store does not lead the first region")
	}
	return s.graph.Report(time.Now(), r), nil
}
