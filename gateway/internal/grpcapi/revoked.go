package grpcapi

import (
	"context"
	"errors"
	"strings"

	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// These guards keep unknown and revoked callers from health checks and reflection. The methods
// of flotilla.v1.KV are checked when the service admits them, and add a code to the error.

var kvMethods = "/" + gatewaypb.KV_ServiceDesc.ServiceName + "/"

func (s *Server) checkCaller(ctx context.Context) (caller.Identity, error) {
	who, err := Caller(ctx, s.service)
	if err != nil {
		return who, err
	}
	return who, s.service.CheckCertificate(who)
}

func statusOf(err error) error {
	failure := core.Describe(err)
	return status.Error(failure.GRPC, failure.Message)
}

// guardUnary returns a unary method as a stream, because gRPC would read its request before the caller
// is known. gRPC runs no interceptor for such a stream. A caller without a credential may check the
// health, whose response has no reasons.
func (s *Server) guardUnary(prefix string, m grpc.MethodDesc) grpc.StreamDesc {
	isProbe := prefix+m.MethodName == healthpb.Health_Check_FullMethodName

	return grpc.StreamDesc{StreamName: m.MethodName, Handler: func(service any, rpc grpc.ServerStream) error {
		handle := func(decode func(any) error) (any, error) { return m.Handler(service, rpc.Context(), decode, nil) }
		switch _, err := s.checkCaller(rpc.Context()); {
		case isProbe && errors.Is(err, core.ErrNoCredential):
			return ServeStranger(s.service.Connections(), rpc, handle)
		case err != nil:
			return statusOf(err)
		}

		response, err := handle(rpc.RecvMsg)
		if err != nil {
			return err
		}
		return rpc.SendMsg(response)
	}}
}

func (s *Server) guardStream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if strings.HasPrefix(info.FullMethod, kvMethods) {
		return next(srv, stream)
	}
	who, err := s.checkCaller(stream.Context())
	if err != nil {
		return statusOf(err)
	}
	return next(srv, guardedStream{stream, s.service, who})
}

// guardedStream checks the caller before each response, because it may be older than a revocation.
type guardedStream struct {
	grpc.ServerStream
	service *core.Service
	who     caller.Identity
}

func (s guardedStream) SendMsg(m any) error {
	if err := s.service.CheckCertificate(s.who); err != nil {
		return statusOf(err)
	}
	return s.ServerStream.SendMsg(m)
}
