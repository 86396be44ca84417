package server

import (
	"context"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/kv/mvcc"
)

// GetStoreSafeTS returns the time up to which every replica here serves stale reads of a range, or 0.
// Every transactional client-go asks every two seconds, which keeps the store's closed times current.
func (s *Server) GetStoreSafeTS(ctx context.Context, req *kvrpcpb.StoreSafeTSRequest) (*kvrpcpb.StoreSafeTSResponse, error) {
	response := &kvrpcpb.StoreSafeTSResponse{}
	if s.o.Txn != nil && s.admit(true) == nil {
		start, end := req.GetKeyRange().GetStartKey(), req.GetKeyRange().GetEndKey()

		// The times of foreign regions would show where those begin. The time of all replicas is
		// true of every range.
		if mask := s.o.Gate.Mask(ctx); mask.HidesKey(start) || len(end) > 0 && mask.IsSecret(mvcc.EncodeKey(end)) {
			start, end = nil, nil
		}
		response.SafeTs = s.o.Txn.SafeTime(start, end)
	}
	return response, nil
}
