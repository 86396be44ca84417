package grpcapi

import (
	"context"
	"log/slog"
	"net"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/peer"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/security"
)

// Connection is what a call knows of its connection. gRPC carries it as the peer's AuthInfo.
type Connection struct {
	Who        caller.Identity
	Disconnect func() // for a client that has stalled
}

// AuthType implements credentials.AuthInfo.
func (*Connection) AuthType() string { return "gateway" }

// Identify returns the option that gives a server's calls their Connection.
func Identify(log *slog.Logger) grpc.ServerOption {
	return grpc.Creds(identifier{insecure.NewCredentials(), log})
}

// ConnectionOf returns the connection of a call.
func ConnectionOf(call context.Context) *Connection {
	from, _ := peer.FromContext(call)
	return from.AuthInfo.(*Connection)
}

// identifier is the credentials of a server whose listener makes the TLS handshake.
type identifier struct {
	credentials.TransportCredentials
	log *slog.Logger
}

func (i identifier) Clone() credentials.TransportCredentials { return i }

func (i identifier) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c := &Connection{Disconnect: sync.OnceFunc(func() {
		i.log.Warn("a client has stalled within a message, closing its connection", "client", conn.RemoteAddr().String())
		_ = conn.Close() // it may be closed already
	})}
	if secure, ok := conn.(security.Secured); ok { // the listener requires a verified certificate
		c.Who = caller.Identify(secure.ConnectionState().VerifiedChains[0][0])
	}
	return conn, c, nil
}
