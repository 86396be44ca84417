package node

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/pb/waitpb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/kv/waitgraph"
)

// detectorService implements wait.proto for one store.
type detectorService struct {
	waitpb.UnimplementedDetectorServer

	id    storeconn.Identity
	leads func() bool // reports whether the store leads the first region

	mu    sync.Mutex
	graph waitgraph.Graph
}

// Detect implements waitpb.DetectorServer.
func (s *detectorService) Detect(ctx context.Context, r *waitpb.Report) (*waitpb.Reply, error) {
	// A report names only its sender. It is meant for whichever store leads the first region.
	if err := s.id.Check(r.ClusterId, s.id.StoreID); err != nil {
		return nil, err
	}
	if len(r.Edges) > waitgraph.MostEdges {
		return nil, status.Errorf(codes.InvalidArgument, "a report of %d waits, the limit is %d", len(r.Edges), waitgraph.MostEdges)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := ctx.Err(); err != nil { // the store may have sent a newer report
		return nil, status.FromContextError(err).Err()
	}
	if !s.leads() {
		s.graph = waitgraph.Graph{}
		return nil, status.Error(codes.FailedPrecondition, "this store does not lead the first region")
	}
	return s.graph.Report(time.Now(), r), nil
}
