package etcdapi

import (
	"net"

	"github.com/flotillakv/flotilla/gateway/internal/grpcapi"
)

// maxMixedStreams limits the calls of a connection that net/http serves. It is high,
// because a client would otherwise queue an Unlock behind the calls that wait for it.
const maxMixedStreams = 16384

// serveWeb serves the connections that are not for gRPC alone, until l closes.
func (e *endpoint) serveWeb(l net.Listener) error {
	stall := e.server.o.Stall
	return grpcapi.ServeMixed(e.web, pacedListener{l, stall}, grpcapi.MixedOptions{
		Handler: e.handleGRPC, Logger: e.log, Stall: stall, MaxStreams: maxMixedStreams, MaxReceive: maxStreamRequest,
	})
}
