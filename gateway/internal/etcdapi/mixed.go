package etcdapi

import (
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/gateway/internal/grpcapi"
)

// maxMixedStreams limits the calls of a connection that net/http serves. It is high,
// because a client would otherwise queue an Unlock behind the calls that wait for it.
const maxMixedStreams = 16384

// errWithdrawn has no reason, which could name keyspaces and servers to a caller who is not known.
var errWithdrawn = status.Error(codes.Unavailable, "flotilla: this gateway cannot serve the keyspace now: use another")

// serveWeb serves the connections that are not for gRPC alone, until l closes.
func (e *endpoint) serveWeb(l net.Listener) error {
	stall := e.server.o.Stall
	return grpcapi.ServeMixed(e.web, pacedListener{l, stall}, grpcapi.MixedOptions{
		Handler: e.handleMixedGRPC, Connections: e.server.o.Service.Connections(), Logger: e.log,
		Stall: stall, MaxStreams: maxMixedStreams, MaxReceive: maxStreamRequest,
	})
}

// handleMixedGRPC serves a call whose connection stays open during a withdrawal.
func (e *endpoint) handleMixedGRPC(_ any, rpc grpc.ServerStream) error {
	name, _ := grpc.MethodFromServerStream(rpc)
	if name != healthpb.Health_Check_FullMethodName && name != healthpb.Health_Watch_FullMethodName {
		if err := e.withdrawal.check(rpc.Context()); err != nil {
			if _, unknown := grpcapi.Caller(rpc.Context(), e.server.o.Service); unknown != nil {
				return errWithdrawn
			}
			return err
		}
	}
	return e.handleGRPC(nil, rpc)
}
