package client

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// forwardedHost is PD's metadata key for the member to which a follower passes a call.
const forwardedHost = "pd-forwarded-host"

// route is a way to a scheduler: directly, or through a follower. Each route has its own connection.
type route struct {
	addr string // what the client dials
	to   string // the leader's advertised address; empty for a direct route
}

func (r route) forwarded() bool { return r.to != "" }

// interceptors returns the options that make all calls of a connection take the route.
func (r route) interceptors() []grpc.DialOption {
	if !r.forwarded() {
		return nil
	}
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(r.forwardUnary), grpc.WithChainStreamInterceptor(r.forwardStream)}
}

func (r route) forwardUnary(
	ctx context.Context, method string, req, resp any, conn *grpc.ClientConn, next grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	return next(metadata.AppendToOutgoingContext(ctx, forwardedHost, r.to), method, req, resp, conn, options...)
}

func (r route) forwardStream(
	ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, next grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	return next(metadata.AppendToOutgoingContext(ctx, forwardedHost, r.to), desc, conn, method, options...)
}
