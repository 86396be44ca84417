package grpcapi

import (
	"context"
	"strings"

	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// These interceptors keep revoked certificates from health checks and reflection. The methods of
// flotilla.v1.KV are checked when the service admits them, and add a code to the error.

var kvMethods = "/" + gatewaypb.KV_ServiceDesc.ServiceName + "/"

func (s *Server) checkCaller(ctx context.Context) error {
	return caller.Status(s.service.CheckCertificate(ConnectionOf(ctx).Who))
}

func (s *Server) guardUnary(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if err := s.checkCaller(ctx); err != nil {
		return nil, err
	}
	return next(ctx, req)
}

func (s *Server) guardStream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if strings.HasPrefix(info.FullMethod, kvMethods) {
		return next(srv, stream)
	}
	if err := s.checkCaller(stream.Context()); err != nil {
		return err
	}
	return next(srv, guardedStream{stream, s})
}

// guardedStream checks the caller before each response, because it may be older than a revocation.
type guardedStream struct {
	grpc.ServerStream
	server *Server
}

func (s guardedStream) SendMsg(m any) error {
	if err := s.server.checkCaller(s.Context()); err != nil {
		return err
	}
	return s.ServerStream.SendMsg(m)
}
