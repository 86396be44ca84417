package figures

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/pb/figurespb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
)

// maxRegions keeps a response below gRPC's limit of 4 MiB.
const maxRegions = 100_000

// Traffic is what the replicas of a store have counted. *raftstore.Store implements it.
type Traffic interface {
	TrafficBytes() (read, written uint64)
	TakeTraffic() []*figurespb.Region
}

type service struct {
	figurespb.UnimplementedFiguresServer

	id      storeconn.Identity
	run     uint64
	counter *Counter
	traffic Traffic // may be nil
	began   time.Time

	mu    sync.Mutex    // held during TakeTraffic
	taken time.Duration // the uptime at the last TakeTraffic
}

// Register adds the service of figures.proto to the server of a store. traffic may be nil.
func Register(g grpc.ServiceRegistrar, id storeconn.Identity, c *Counter, traffic Traffic) {
	s := &service{id: id, run: rand.Uint64(), counter: c, traffic: traffic, began: time.Now()}
	figurespb.RegisterFiguresServer(g, s)
}

// GetFigures implements figurespb.FiguresServer.
func (s *service) GetFigures(_ context.Context, req *figurespb.Request) (*figurespb.Response, error) {
	if err := s.id.Check(req.ClusterId, req.StoreId); err != nil {
		return nil, err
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
