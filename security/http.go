package security

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/network"
)

// Guard passes GET and HEAD to next, and other requests only if an administrator sends them. It
// wraps a whole port, so that a new route cannot be open by accident. It includes GuardOrigin.
func (t *TLS) Guard(next http.Handler) http.Handler {
	return GuardOrigin(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet || r.Method == http.MethodHead || t.HTTPAllowed(r, Admin) {
			next.ServeHTTP(w, r)
			return
		}
		forbid(w, "only for administrators")
	}))
}

// forbid rejects a request. why needs no escaping in JSON.
func forbid(w http.ResponseWriter, why string) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set(errcode.Header, errcode.PermissionDenied)
	w.WriteHeader(http.StatusForbidden)
	_, _ = io.WriteString(w, `{"error": "`+why+`"}`+"\n") // or the caller has gone
}

type stateKey struct{}

// ConnContext remembers a connection's handshake for Guard; it is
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
	name, ok := HTTPIdentity(r)
	return ok && t.allows(name, wanted)
}

// HTTPIdentity returns the common name of the verified certificate of a request, if it has one.
func HTTPIdentity(r *http.Request) (string, bool) {
	if c := HTTPCertificate(r); c != nil {
		return c.Subject.CommonName, true
	}
	return "", false
}

// HTTPCertificate returns the verified certificate of a request, or nil.
func HTTPCertificate(r *http.Request) *x509.Certificate {
	state := r.TLS
	if ask, ok := r.Context().Value(stateKey{}).(func() tls.ConnectionState); ok {
		now := ask() // the handshake is over once a request has come
		state = &now
	}
	if state == nil || len(state.VerifiedChains) == 0 || len(state.VerifiedChains[0]) == 0 {
		return nil
	}
	return state.VerifiedChains[0][0]
}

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
		conn := tls.Client(raw, config)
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
