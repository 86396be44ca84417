package grpcapi

import (
	"context"
	"log/slog"
	"net"
	"sync"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/security"
)

// connection is what a call knows of its connection. gRPC carries it as the peer's AuthInfo.
type connection struct {
	who        caller.Identity
	disconnect func()
}

func (*connection) AuthType() string { return "gateway" }

func connectionOf(call context.Context) *connection {
	from, _ := peer.FromContext(call)
	return from.AuthInfo.(*connection)
}

// identifier is the credentials of a server whose listener makes the TLS handshake.
type identifier struct {
	credentials.TransportCredentials
	log *slog.Logger
}

func (i identifier) Clone() credentials.TransportCredentials { return i }

func (i identifier) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c := &connection{disconnect: sync.OnceFunc(func() {
		i.log.Warn("a client has stalled within a message, closing its connection", "client", conn.RemoteAddr().String())
		_ = conn.Close() // it may be closed already
	})}
	if secure, ok := conn.(security.Secured); ok { // the listener requires a verified certificate
		c.who = caller.Identify(secure.ConnectionState().VerifiedChains[0][0])
	}
	return conn, c, nil
}
