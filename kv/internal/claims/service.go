package claims

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/claimpb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/kv/internal/gate"
)

// The limits of a request. Only a caller who may write everything needs the bounds of all keyspaces.
const (
	requestBytes      = 256 << 10
	wholeClusterBytes = 5 << 20
)

// Service is the service of claim.proto.
type Service struct {
	claimpb.UnimplementedClaimsServer

	ID    storeconn.Identity
	Table *Table
	Gate  *gate.Gate
}

// Claim implements claimpb.ClaimsServer.
func (s *Service) Claim(ctx context.Context, r *claimpb.ClaimRequest) (*claimpb.ClaimResponse, error) {
	if err := s.ID.Check(r.ClusterId, r.StoreId); err != nil {
		return nil, err
	}

	who, limit := s.Gate.Caller(ctx), requestBytes
	if s.Gate.CheckWrite(who, keyspace.Range{}) == nil {
		limit = wholeClusterBytes
	}
	if r.Id == 0 || proto.Size(r) > limit {
		return nil, status.Errorf(codes.InvalidArgument, "a claim needs an id, and has at most %d bytes", limit)
	}

	var ranges spans
	for _, given := range r.Ranges {
		next := span{keyspace.Range{Start: given.Start, End: given.End}, given.Keyspace}
		if !next.Contains(next.Start) || len(ranges.from(next.Start)) > 0 {
			return nil, status.Error(codes.InvalidArgument, "the ranges of a claim must be sorted, and neither empty nor overlapping")
		}
		if err := s.Gate.CheckWrite(who, next.Range); err != nil {
			return nil, status.Error(codes.PermissionDenied, err.Error())
		}
		ranges = append(ranges, next)
	}
	return s.Table.update(who.User, r, ranges)
}
