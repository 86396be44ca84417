package server

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/pb/figurespb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
)

// maxFigureRegions keeps a response below gRPC's limit of 4 MiB.
const maxFigureRegions = 100_000

// Traffic is what the replicas of a store have counted. *raftstore.Store implements it.
type Traffic interface {
	TrafficBytes() (read, written uint64)
	TakeTraffic() []*figurespb.Region
}

// figuresService reports a store's counts to the scheduler. All but those of regions are cumulative.
// The caller computes rates from two responses, so a lost response loses nothing, and several callers
// do not disturb each other.
type figuresService struct {
	figurespb.UnimplementedFiguresServer

	id      storeconn.Identity
	run     uint64
	counter *requestCounter
	traffic Traffic // may be nil
	began   time.Time

	mu    sync.Mutex    // held during TakeTraffic
	taken time.Duration // the uptime at the last TakeTraffic
}

// registerFigures adds the service of figures.proto to the server of a store. traffic may be nil.
func registerFigures(g grpc.ServiceRegistrar, id storeconn.Identity, c *requestCounter, traffic Traffic) {
	s := &figuresService{id: id, run: rand.Uint64(), counter: c, traffic: traffic, began: time.Now()}
	figurespb.RegisterFiguresServer(g, s)
}

// GetFigures implements figurespb.FiguresServer.
func (s *figuresService) GetFigures(_ context.Context, req *figurespb.Request) (*figurespb.Response, error) {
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
		r.Regions, r.RegionsNanos, s.taken = regions[:min(len(regions), maxFigureRegions)], int64(now-s.taken), now
	}
	return r, nil
}
