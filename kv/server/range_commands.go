package server

import (
	"cmp"
	"context"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/traffic"
	"github.com/flotillakv/flotilla/security/guard"
)

var kvDeleteRange = register(&command[*kvrpcpb.DeleteRangeRequest, *kvrpcpb.DeleteRangeResponse]{
	method: "KvDeleteRange", name: "kv_delete_range", query: traffic.DeleteRange, access: guard.Client, txn: true,
	unwrap: (*fromClient).GetDeleteRange,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.DeleteRangeRequest) (*kvrpcpb.DeleteRangeResponse, error) {
		return &kvrpcpb.DeleteRangeResponse{}, s.deleteRange(ctx, ref, req)
	},
	refuse: func(r refusal) *kvrpcpb.DeleteRangeResponse {
		return &kvrpcpb.DeleteRangeResponse{RegionError: r.region, Error: r.text}
	},
	wrap: func(a *kvrpcpb.DeleteRangeResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_DeleteRange{DeleteRange: a}}
	},
})

func (s *Server) deleteRange(ctx context.Context, ref region.Ref, req *kvrpcpb.DeleteRangeRequest) error {
	if req.NotifyOnly { // the notice is for TiFlash; no replica of this cluster needs it
		return s.o.Txn.CheckRange(ctx, ref, req.StartKey, req.EndKey)
	}
	return s.o.Txn.DeleteRangeAfter(ctx, ref, req.StartKey, req.EndKey, s.o.BeforeDeleteRange)
}

// KvDeleteRange removes all versions and locks of a range within one region.
func (s *Server) KvDeleteRange(ctx context.Context, req *kvrpcpb.DeleteRangeRequest) (*kvrpcpb.DeleteRangeResponse, error) {
	return unary(ctx, s, kvDeleteRange, req)
}

// DestroyFunc removes the transactional keys in [start, end) from every region that has a replica on
// this store, also if another store leads it. Neither bound is empty.
//
// Its requests must have the client's API version, or they would reach keys that the client's own do not.
type DestroyFunc func(ctx context.Context, v kvrpcpb.APIVersion, start, end []byte) error

var unsafeDestroyRange = register(&command[*kvrpcpb.UnsafeDestroyRangeRequest, *kvrpcpb.UnsafeDestroyRangeResponse]{
	method: "UnsafeDestroyRange", name: "unsafe_destroy_range", access: guard.Client, txn: true,
	serve: func(ctx context.Context, s *Server, _ region.Ref, req *kvrpcpb.UnsafeDestroyRangeRequest) (*kvrpcpb.UnsafeDestroyRangeResponse, error) {
		if s.o.Destroy == nil {
			return nil, &unsupported{what: "UnsafeDestroyRange"}
		}
		if len(req.StartKey) == 0 || len(req.EndKey) == 0 {
			return nil, request.Invalidf("a range to destroy needs a start key and an end key")
		}
		if err := s.o.Txn.CheckBounds(req.StartKey, req.EndKey); err != nil {
			return nil, err
		}
		if err := s.o.Destroy(ctx, req.Context.GetApiVersion(), req.StartKey, req.EndKey); err != nil {
			return &kvrpcpb.UnsafeDestroyRangeResponse{Error: err.Error()}, nil
		}
		return &kvrpcpb.UnsafeDestroyRangeResponse{}, nil
	},
	// The request names no region, and client-go takes an answer without a text for a success.
	refuse: func(r refusal) *kvrpcpb.UnsafeDestroyRangeResponse {
		return &kvrpcpb.UnsafeDestroyRangeResponse{RegionError: r.region, Error: cmp.Or(r.text, r.region.GetMessage())}
	},
})

// UnsafeDestroyRange removes a range from all regions of this store. Clients call every store.
func (s *Server) UnsafeDestroyRange(ctx context.Context, req *kvrpcpb.UnsafeDestroyRangeRequest) (*kvrpcpb.UnsafeDestroyRangeResponse, error) {
	return unary(ctx, s, unsafeDestroyRange, req)
}
