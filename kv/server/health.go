package server

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/security/guard"
)

// feedbackEvery is how often health feedback is attached to an ordinary frame.
const feedbackEvery = time.Second

// storeHealth reports the store's health to clients.
type storeHealth struct {
	store    uint64
	slow     func() uint64 // how slow it is, from 1 to 100; clients avoid 80 and more
	env      env.Env
	serving  *health.Server
	sequence atomic.Uint64 // of feedbacks; begins at the time of the start
	last     atomic.Int64  // when one was last attached to a frame, unix ms
}

func newStoreHealth(store uint64, slow func() uint64, e env.Env) *storeHealth {
	if slow == nil {
		slow = func() uint64 { return 1 }
	}
	h := &storeHealth{store: store, slow: slow, env: e, serving: health.NewServer()}
	h.sequence.Store(uint64(e.Now().UnixMilli()))
	h.serving.SetServingStatus("", grpc_health_v1.HealthCheckResponse_SERVING)
	return h
}

// healthService is gRPC's health service, with a check for storeconn.SchedulerContact.
type healthService struct {
	*health.Server
	inContact func() bool // may be nil
}

func (h healthService) Check(ctx context.Context, req *grpc_health_v1.HealthCheckRequest) (*grpc_health_v1.HealthCheckResponse, error) {
	switch {
	case req.Service != storeconn.SchedulerContact || h.inContact == nil:
		return h.Server.Check(ctx, req)
	case h.inContact():
		return &grpc_health_v1.HealthCheckResponse{Status: grpc_health_v1.HealthCheckResponse_SERVING}, nil
	}
	return &grpc_health_v1.HealthCheckResponse{Status: grpc_health_v1.HealthCheckResponse_NOT_SERVING}, nil
}

func (h *storeHealth) feedback() *kvrpcpb.HealthFeedback {
	return &kvrpcpb.HealthFeedback{StoreId: h.store, FeedbackSeqNo: h.sequence.Add(1), SlowScore: int32(h.slow())}
}

// feedbackForFrame returns a feedback if it is time for one, or if the frame answers
// GetHealthFeedback: client-go reads the feedback of the frame, not that of the response.
func (h *storeHealth) feedbackForFrame(asked bool) *kvrpcpb.HealthFeedback {
	if asked {
		return h.feedback()
	}
	now, last := h.env.Now().UnixMilli(), h.last.Load()
	if now-last < feedbackEvery.Milliseconds() || !h.last.CompareAndSwap(last, now) {
		return nil
	}
	return h.feedback()
}

var getHealthFeedback = register(&command[*kvrpcpb.GetHealthFeedbackRequest, *kvrpcpb.GetHealthFeedbackResponse]{
	method: "GetHealthFeedback", name: "get_health_feedback", access: guard.Client, anyKind: true, keyless: true,
	unwrap: (*fromClient).GetGetHealthFeedback,
	serve: func(_ context.Context, s *Server, _ region.Ref, _ *kvrpcpb.GetHealthFeedbackRequest) (*kvrpcpb.GetHealthFeedbackResponse, error) {
		return &kvrpcpb.GetHealthFeedbackResponse{HealthFeedback: s.health.feedback()}, nil
	},
	refuse: func(r refusal) *kvrpcpb.GetHealthFeedbackResponse {
		return &kvrpcpb.GetHealthFeedbackResponse{RegionError: r.hard()}
	},
	wrap: func(a *kvrpcpb.GetHealthFeedbackResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_GetHealthFeedback{GetHealthFeedback: a}}
	},
})

func (s *Server) GetHealthFeedback(ctx context.Context, req *kvrpcpb.GetHealthFeedbackRequest) (*kvrpcpb.GetHealthFeedbackResponse, error) {
	return unary(ctx, s, getHealthFeedback, req)
}
