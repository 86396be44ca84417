package guard

import (
	"crypto/tls"
	"net"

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
