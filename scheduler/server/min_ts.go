package server

import (
	"context"

	"github.com/pingcap/kvproto/pkg/pdpb"
)

// GetMinTS returns the least current timestamp of all sources. There is only one.
func (s *pdService) GetMinTS(ctx context.Context, req *pdpb.GetMinTSRequest) (*pdpb.GetMinTSResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}
	if t.awaitsTimestampBound() {
		return nil, errNoStore
	}
	ts, err := t.oracle.Get(ctx, 1)
	if err != nil {
		return nil, callError(err)
	}
	s.metrics.timestamps.Inc()
	return &pdpb.GetMinTSResponse{Header: s.header(), Timestamp: &pdpb.Timestamp{Physical: ts.Physical, Logical: ts.Logical}}, nil
}
