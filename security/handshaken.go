package security

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// Secured is a connection that knows the result of its TLS handshake.
type Secured interface{ ConnectionState() tls.ConnectionState }

// Handshaken returns gRPC server credentials for connections that have already made their
// handshake. A connection without one is plaintext.
func Handshaken() credentials.TransportCredentials {
	return &handshaken{insecure.NewCredentials()}
}

type handshaken struct {
	credentials.TransportCredentials
}

func (h *handshaken) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	secure, ok := conn.(Secured)
	if !ok {
		return h.TransportCredentials.ServerHandshake(conn)
	}
	return conn, credentials.TLSInfo{
		State:          secure.ConnectionState(),
		CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity},
	}, nil
}

func (h *handshaken) Clone() credentials.TransportCredentials {
	return &handshaken{h.TransportCredentials.Clone()}
}

type stateKey struct{}

// ConnContext remembers a connection's handshake for HTTPAllowed; it is
// http.Server's hook of that name.
func ConnContext(ctx context.Context, conn net.Conn) context.Context {
	if secure, ok := conn.(Secured); ok {
		return context.WithValue(ctx, stateKey{}, secure.ConnectionState)
	}
	return ctx
}

// HTTPAllowed reports whether the caller of a request is of the wanted class.
func (t *TLS) HTTPAllowed(r *http.Request, wanted Access) bool {
	if !t.Enabled() {
		return true
	}
	state := r.TLS
	if ask, ok := r.Context().Value(stateKey{}).(func() tls.ConnectionState); ok {
		now := ask() // the handshake is over once a request has come
		state = &now
	}
	if state == nil || len(state.VerifiedChains) == 0 || len(state.VerifiedChains[0]) == 0 {
		return false
	}
	return t.allows(state.VerifiedChains[0][0].Subject.CommonName, wanted)
}
