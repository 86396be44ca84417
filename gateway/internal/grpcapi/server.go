package grpcapi

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/reflection"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

const (
	// window is how much a client may send of a request that has no memory yet.
	window = 64 << 10
	// maxStreams limits the calls of one connection. A client queues further ones.
	maxStreams = 1024
	// maxSmall limits metadata, and the requests of health and reflection.
	maxSmall = 16 << 10
	// stopGrace is how long Stop waits for streams that only their clients would end.
	stopGrace = time.Second
)

// Options configure a Server. All are required.
type Options struct {
	Logger  *slog.Logger
	Observe func(call, code string, took time.Duration) // called after each call of flotilla.v1.KV
	Idle    time.Duration                               // after which a connection without calls is closed
	Stall   time.Duration                               // allowed for each piece of a message
}

// Server is the gateway's gRPC server.
type Server struct {
	o       Options
	service *core.Service
	grpc    *grpc.Server
	health  *health.Server
	running atomic.Int64 // calls other than watches

	// These are for the calls that come through net/http.
	handlers   map[string]func(grpc.ServerStream) error // by the full names of the methods
	stopped    context.Context
	endStreams context.CancelFunc
}

// New returns a server whose health is NOT_SERVING until SetReady is called.
func New(service *core.Service, o Options) *Server {
	s := &Server{o: o, service: service, health: health.NewServer()}
	s.grpc = grpc.NewServer(
		Identify(o.Logger),
		codec.ServerOption(),
		grpc.StreamInterceptor(s.guardStream),
		grpc.UnknownServiceHandler(s.rejectUnknown),
		grpc.StaticStreamWindowSize(window),
		grpc.StaticConnWindowSize(4<<20),
		grpc.MaxConcurrentStreams(maxStreams),
		grpc.MaxHeaderListSize(maxSmall),
		grpc.MaxRecvMsgSize(maxSmall),
		grpc.WaitForHandlers(true),
		grpc.ConnectionTimeout(10*time.Second),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionIdle: o.Idle, Time: time.Minute}),
	)

	s.handlers = make(map[string]func(grpc.ServerStream) error)
	s.stopped, s.endStreams = context.WithCancel(context.Background())
	both := registrar{s}
	both.RegisterService(s.describe(), nil)
	healthpb.RegisterHealthServer(both, s.health)
	reflection.Register(both)
	s.SetReady(false)
	return s
}

// rejectUnknown adds a hint to gRPC's own texts, by which our clients recognize a wrong port.
func (s *Server) rejectUnknown(_ any, stream grpc.ServerStream) error {
	name, _ := grpc.MethodFromServerStream(stream)
	service, method, _ := strings.Cut(strings.TrimPrefix(name, "/"), "/")

	switch _, known := s.grpc.GetServiceInfo()[service]; {
	case known:
		return status.Errorf(codes.Unimplemented, "unknown method %s for service %s", method, service)
	case strings.HasPrefix(service, "etcdserverpb."):
		return status.Errorf(codes.Unimplemented, "unknown service %s: %s", service, core.EtcdPortHint)
	}
	return status.Errorf(codes.Unimplemented, "unknown service %s", service)
}

// SetReady changes the server's health, unless it is stopping.
func (s *Server) SetReady(ready bool) {
	to := healthpb.HealthCheckResponse_NOT_SERVING
	if ready {
		to = healthpb.HealthCheckResponse_SERVING
	}
	s.health.SetServingStatus("", to)
	s.health.SetServingStatus(gatewaypb.KV_ServiceDesc.ServiceName, to)
}

// Serve serves connections until l closes. With TLS, they must have made their handshake.
func (s *Server) Serve(l net.Listener) error { return s.grpc.Serve(l) }

// Stop tells clients to go elsewhere, and lets their calls finish. When ctx ends, it cancels the rest.
func (s *Server) Stop(ctx context.Context) {
	s.health.Shutdown()
	time.AfterFunc(stopGrace, s.endStreams)
	Drain(ctx, s.grpc, &s.running)
}

// Drain stops a server when its calls have ended, running has been zero for a second, or ctx ends.
func Drain(ctx context.Context, server *grpc.Server, running *atomic.Int64) {
	ctx, stopped := context.WithCancel(ctx)
	go func() {
		defer stopped()
		server.GracefulStop()
	}()
	defer server.Stop()
	for busy := time.Now(); time.Since(busy) < stopGrace; {
		if env.Real().Sleep(ctx, 10*time.Millisecond) != nil {
			return
		}
		if running.Load() > 0 {
			busy = time.Now()
		}
	}
}
