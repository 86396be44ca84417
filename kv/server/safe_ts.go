package server

import (
	"context"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
)

// GetStoreSafeTS returns the time up to which every replica here serves stale reads of a range, or 0.
// Every transactional client-go asks every two seconds, which keeps the store's closed times current.
func (s *Server) GetStoreSafeTS(_ context.Context, req *kvrpcpb.StoreSafeTSRequest) (*kvrpcpb.StoreSafeTSResponse, error) {
	response := &kvrpcpb.StoreSafeTSResponse{}
	if s.o.Txn != nil && s.admit(true) == nil {
		response.SafeTs = s.o.Txn.SafeTime(req.GetKeyRange().GetStartKey(), req.GetKeyRange().GetEndKey())
	}
	return response, nil
}
