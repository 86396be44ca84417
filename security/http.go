package security

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/flotillakv/flotilla/network"
)

// HTTPClient returns a client for the HTTP ports of members, plaintext when TLS is off. It
// reloads the files as Credentials do.
func (t *TLS) HTTPClient(log *slog.Logger) (*http.Client, error) {
	client := network.HTTPClient(nil)
	if !t.Enabled() {
		return client, nil
	}
	s, err := newSource(t, log)
	if err != nil {
		return nil, err
	}
	s.secure(client.Transport.(*http.Transport), nil)
	return client, nil
}

// handshakeTimeout bounds the dial and the handshake of an HTTP client.
const handshakeTimeout = 10 * time.Second

// secure makes a transport use the newest files for each connection. verify, if not nil, judges
// a server whose certificate is valid.
func (s *source) secure(transport *http.Transport, verify func(tls.ConnectionState) error) {
	transport.DialTLSContext = func(ctx context.Context, protocol, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
		defer cancel()
		raw, err := transport.DialContext(ctx, protocol, addr)
		if err != nil {
			return nil, err
		}
		ours := s.current()
		config := s.tls.client(ours)
		config.ServerName, _, _ = net.SplitHostPort(addr) // it has been dialled
		config.VerifyConnection = verify
		conn := tls.Client(network.WithRawCalls(raw), config)
		if err := conn.HandshakeContext(ctx); err != nil {
			_ = raw.Close() // nothing was sent
			if why := s.tls.explain(raw.RemoteAddr(), ours, err); why != nil {
				return nil, why
			}
			return nil, err
		}
		return conn, nil
	}
}
