package inspect

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/inspectpb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/kv/internal/slowlog"
)

// Service serves one store.
type Service struct {
	inspectpb.UnimplementedInspectServer

	ID   storeconn.Identity
	Slow *slowlog.Log

	// FindReplica returns nil if the store has no replica of the region. The field may be nil.
	FindReplica func(region uint64) *inspectpb.ReplicaResponse
}

// SlowRequests implements inspectpb.InspectServer.
func (s *Service) SlowRequests(_ context.Context, r *inspectpb.SlowRequestsRequest) (*inspectpb.SlowRequestsResponse, error) {
	if err := s.ID.Check(s.ID.ClusterID, r.StoreId); err != nil {
		return nil, err
	}
	return s.Slow.After(r.After), nil
}

// Replica implements inspectpb.InspectServer.
func (s *Service) Replica(_ context.Context, r *inspectpb.ReplicaRequest) (*inspectpb.ReplicaResponse, error) {
	if err := s.ID.Check(s.ID.ClusterID, r.StoreId); err != nil {
		return nil, err
	}

	if s.FindReplica != nil {
		if found := s.FindReplica(r.RegionId); found != nil {
			return found, nil
		}
	}
	return nil, status.Errorf(codes.NotFound, "store %d has no replica of region %d", s.ID.StoreID, r.RegionId)
}
