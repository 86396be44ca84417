package server

import (
	"context"
	"slices"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/security/guard"
)

// SplitFunc splits a region at user keys, raw or transactional. It returns the resulting regions
// in key order.
type SplitFunc func(ctx context.Context, ref region.Ref, keys [][]byte, rawKeys bool) ([]*metapb.Region, error)

// SplitRegion cuts a region at the keys that the caller names.
func (s *Server) SplitRegion(ctx context.Context, req *kvrpcpb.SplitRegionRequest) (*kvrpcpb.SplitRegionResponse, error) {
	if s.o.Split == nil {
		return s.UnimplementedTikvServer.SplitRegion(ctx, req)
	}
	return unary(ctx, s, splitRegion, req)
}

var splitRegion = register(&command[*kvrpcpb.SplitRegionRequest, *kvrpcpb.SplitRegionResponse]{
	method: "SplitRegion", name: "split_region", access: guard.Client, anyKind: true,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.SplitRegionRequest) (*kvrpcpb.SplitRegionResponse, error) {
		keys := req.SplitKeys
		if len(keys) == 0 && len(req.SplitKey) > 0 { //nolint:staticcheck // the old field
			keys = [][]byte{req.SplitKey} //nolint:staticcheck // the old field
		}
		if len(keys) == 0 {
			return nil, &request.Invalid{What: "a split needs a key"}
		}
		asSent := req.IsRawKv && !isV2(req.Context) // otherwise the bounds are encoded keys
		if !asSent && slices.ContainsFunc(keys, func(key []byte) bool { return len(key) == 0 }) {
			return nil, &request.Invalid{What: "a split key is empty"}
		}
		parts, err := s.o.Split(ctx, ref, keys, asSent)
		if err != nil {
			return nil, err
		}
		answer := &kvrpcpb.SplitRegionResponse{Regions: parts}
		if len(parts) == 2 {
			answer.Left, answer.Right = parts[0], parts[1] //nolint:staticcheck // for old clients
		}
		return answer, nil
	},
	refuse: func(r refusal) *kvrpcpb.SplitRegionResponse {
		return &kvrpcpb.SplitRegionResponse{RegionError: r.hard()}
	},
})
