package server

import (
	"cmp"
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/kv/internal/slowlog"
)

// maxContacts limits the stores that one survey contacts.
const maxContacts = 2048

// inspectService is the service of inspect.proto, with which the scheduler reads the store's slow
// requests and the Raft state of its replicas.
type inspectService struct {
	inspectpb.UnimplementedInspectServer

	id      storeconn.Identity
	slow    *slowlog.Log
	replica func(region uint64) *inspectpb.ReplicaResponse // as in Options
	survey  func(ctx context.Context, contact []uint64) *inspectpb.SurveyResponse
}

// SlowRequests implements inspectpb.InspectServer.
func (s *inspectService) SlowRequests(_ context.Context, r *inspectpb.SlowRequestsRequest) (*inspectpb.SlowRequestsResponse, error) {
	if err := s.check(r.ClusterId, r.StoreId); err != nil {
		return nil, err
	}
	return s.slow.After(r.After), nil
}

// Replica implements inspectpb.InspectServer.
func (s *inspectService) Replica(_ context.Context, r *inspectpb.ReplicaRequest) (*inspectpb.ReplicaResponse, error) {
	if err := s.check(r.ClusterId, r.StoreId); err != nil {
		return nil, err
	}

	if s.replica != nil {
		if found := s.replica(r.RegionId); found != nil {
			return found, nil
		}
	}
	return nil, status.Errorf(codes.NotFound, "store %d has no replica of region %d", s.id.StoreID, r.RegionId)
}

// Survey implements inspectpb.InspectServer.
func (s *inspectService) Survey(ctx context.Context, r *inspectpb.SurveyRequest) (*inspectpb.SurveyResponse, error) {
	if err := s.id.Check(r.ClusterId, r.StoreId); err != nil {
		return nil, err
	}

	switch {
	case len(r.Contact) > maxContacts:
		return nil, status.Errorf(codes.InvalidArgument, "a survey contacts at most %d stores", maxContacts)
	case s.survey == nil:
		return new(inspectpb.SurveyResponse), nil
	}
	return s.survey(ctx, r.Contact), nil
}

// check accepts a request without a cluster, because schedulers of earlier releases send none.
func (s *inspectService) check(cluster, store uint64) error {
	return s.id.Check(cmp.Or(cluster, s.id.ClusterID), store)
}
