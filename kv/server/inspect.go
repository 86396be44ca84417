package server

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/inspectpb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/kv/internal/slowlog"
)

// inspectService is the service of inspect.proto, with which the scheduler reads the store's slow
// requests and the Raft state of its replicas.
type inspectService struct {
	inspectpb.UnimplementedInspectServer

	id      storeconn.Identity
	slow    *slowlog.Log
	replica func(region uint64) *inspectpb.ReplicaResponse // as in Options
}

// SlowRequests implements inspectpb.InspectServer.
func (s *inspectService) SlowRequests(_ context.Context, r *inspectpb.SlowRequestsRequest) (*inspectpb.SlowRequestsResponse, error) {
	if err := s.id.Check(s.id.ClusterID, r.StoreId); err != nil {
		return nil, err
	}
	return s.slow.After(r.After), nil
}

// Replica implements inspectpb.InspectServer.
func (s *inspectService) Replica(_ context.Context, r *inspectpb.ReplicaRequest) (*inspectpb.ReplicaResponse, error) {
	if err := s.id.Check(s.id.ClusterID, r.StoreId); err != nil {
		return nil, err
	}

	if s.replica != nil {
		if found := s.replica(r.RegionId); found != nil {
			return found, nil
		}
	}
	return nil, status.Errorf(codes.NotFound, "store %d has no replica of region %d", s.id.StoreID, r.RegionId)
}
