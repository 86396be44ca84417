package grpcapi

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/security/guard"
)

// Connection is what a call knows of its connection. gRPC carries it as the peer's AuthInfo.
type Connection struct {
	Who        caller.Identity // of its certificate, if it has one; Caller identifies a call
	Disconnect func()          // for a client that has stalled

	strangerCalls core.Slots // shared by the copies that net/http's calls get
}

// Caller returns the caller of a call. Each call has its own token, because a proxy may send those
// of many clients over one connection. etcd's clients use the metadata "token".
func Caller(call context.Context, service *core.Service) (caller.Identity, error) {
	certificate := ConnectionOf(call).Who
	if !service.NeedsToken(certificate) {
		return certificate, nil
	}

	headers := slices.Concat(metadata.ValueFromIncomingContext(call, "authorization"), metadata.ValueFromIncomingContext(call, "token"))
	return service.Identify(call, certificate, core.Secret(headers...))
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
	c := &Connection{strangerCalls: make(core.Slots, maxStrangerCalls), Disconnect: sync.OnceFunc(func() {
		i.log.Warn("a client has stalled within a message, closing its connection", "client", conn.RemoteAddr().String())
		_ = conn.Close() // it may be closed already
	})}
	if secure, ok := conn.(guard.Secured); ok {
		if chains := secure.ConnectionState().VerifiedChains; len(chains) > 0 {
			c.Who = caller.Identify(chains[0][0])
		}
	}
	return conn, c, nil
}
