package server

import (
	"context"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/scheduler/internal/outages"
)

// SyncOutages implements schedulerpb.SchedulerServer.
func (s schedulerService) SyncOutages(ctx context.Context, req *schedulerpb.SyncOutagesRequest) (*schedulerpb.SyncOutagesResponse, error) {
	t, err := s.leading(&pdpb.RequestHeader{ClusterId: req.ClusterId})
	if err != nil {
		return nil, err
	}

	resp := &schedulerpb.SyncOutagesResponse{RunningSince: req.RunningSince}
	if resp.Outages, err = outages.Sync(ctx, t.kv, req); err != nil {
		return nil, callError(err)
	}
	if resp.RunningSince == 0 {
		if resp.RunningSince, err = t.timestamp(ctx); err != nil {
			return nil, callError(err)
		}
	}
	return resp, nil
}
