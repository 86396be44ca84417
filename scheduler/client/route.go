package client

import (
	"context"
	"errors"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// forwardedHost is PD's metadata key for the member to which a follower passes a call.
const forwardedHost = "pd-forwarded-host"

var errNotForwarded = errors.New("the leader is unreachable, and the follower's release cannot pass this call on: repair the link, or upgrade the schedulers")

// route is a way to a scheduler: directly, or through a follower. Each route has its own connection.
type route struct {
	addr   string // what the client dials
	to     string // the leader's advertised address; empty for a direct route
	onlyPD bool   // the follower's release does not pass on the calls of our own service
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
	// Such a follower would respond itself. Its Unimplemented would be taken for the leader's, which
	// means for example that the cluster has no keyspaces and no rights.
	if r.onlyPD && strings.HasPrefix(method, "/flotilla.Scheduler/") {
		return errNotForwarded
	}
	return next(metadata.AppendToOutgoingContext(ctx, forwardedHost, r.to), method, req, resp, conn, options...)
}

func (r route) forwardStream(
	ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, next grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	return next(metadata.AppendToOutgoingContext(ctx, forwardedHost, r.to), desc, conn, method, options...)
}
