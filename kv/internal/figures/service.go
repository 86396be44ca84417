package figures

import (
	"context"
	"math/rand/v2"
	"path"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/figurespb"
)

// maxRegions keeps a response below gRPC's limit of 4 MiB.
const maxRegions = 100_000

// Traffic is what the replicas of a store have counted. *raftstore.Store implements it.
type Traffic interface {
	TrafficBytes() (read, written uint64)
	TakeTraffic() []*figurespb.Region
}

type service struct {
	cluster, store, run uint64
	counter             *Counter
	traffic             Traffic // may be nil
	began               time.Time

	mu    sync.Mutex    // held during TakeTraffic
	taken time.Duration // the uptime at the last TakeTraffic
}

// Register adds the service of figures.proto to the server of a store. traffic may be nil.
func Register(g grpc.ServiceRegistrar, cluster, store uint64, c *Counter, traffic Traffic) {
	s := &service{cluster: cluster, store: store, run: rand.Uint64(), counter: c, traffic: traffic, began: time.Now()}
	g.RegisterService(&grpc.ServiceDesc{
		ServiceName: figurespb.Service, HandlerType: (*any)(nil),
		Methods: []grpc.MethodDesc{{MethodName: path.Base(figurespb.Get), Handler: s.handle}},
	}, s)
}

func (s *service) handle(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
	req := new(figurespb.Request)
	if err := decode(req); err != nil {
		return nil, err
	}
	get := func(context.Context, any) (any, error) { return s.get(req) }
	if intercept == nil {
		return get(ctx, req)
	}
	return intercept(ctx, req, &grpc.UnaryServerInfo{Server: s, FullMethod: figurespb.Get}, get)
}

func (s *service) get(req *figurespb.Request) (*figurespb.Response, error) {
	if req.ClusterId != s.cluster || req.StoreId != s.store {
		return nil, status.Errorf(codes.FailedPrecondition, "store %d of cluster %d has this address", s.store, s.cluster)
	}
	r := &figurespb.Response{Run: s.run, UptimeNanos: int64(time.Since(s.began)), Requests: s.counter.buckets(), Errors: s.counter.errors.Load()}
	if s.traffic == nil {
		return r, nil
	}
	r.ReadBytes, r.WrittenBytes = s.traffic.TrafficBytes()
	if req.Regions {
		s.mu.Lock()
		defer s.mu.Unlock()
		now, regions := time.Since(s.began), s.traffic.TakeTraffic()
		r.Regions, r.RegionsNanos, s.taken = regions[:min(len(regions), maxRegions)], int64(now-s.taken), now
	}
	return r, nil
}
