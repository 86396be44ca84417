package server

import (
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/tikvpb"
)

// serveEmpty answers a command that tests the stream, after the time it asks for.
func (s *Server) serveEmpty(ctx context.Context, req *tikvpb.BatchCommandsEmptyRequest) *toClient {
	delay := min(time.Duration(min(req.DelayTime, uint64(maxTimeout/time.Millisecond)))*time.Millisecond, maxTimeout)
	_ = s.env.Sleep(ctx, delay) // an ended stream drops the answer
	return empty(req)
}

func empty(req *tikvpb.BatchCommandsEmptyRequest) *toClient {
	return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_Empty{
		Empty: &tikvpb.BatchCommandsEmptyResponse{TestId: req.TestId},
	}}
}
