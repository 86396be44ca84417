package security

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/phrase"
)

// Listener wraps l in TLS with the given ALPN protocols; it returns l when TLS is off. A
// connection makes its handshake on the first read and exposes the result (ConnContext).
// Rejected clients are logged.
func (t internals) Listener(l net.Listener, log *slog.Logger, protocols ...string) (net.Listener, error) {
	return t.listen(l, log, func(m *material, _ net.Addr) *tls.Config {
		c := t.server(m)
		c.NextProtos = protocols
		return c
	})
}

// OpenListener is like Listener for a port that applications use. It also admits the applications of
// PairCAPath, and a client without a certificate if open returns true during its handshake. The server
// must then identify that client in another way. A client whose certificate is invalid is always
// rejected. A nil function means false.
func (t internals) OpenListener(l net.Listener, log *slog.Logger, open func() bool, protocols ...string) (net.Listener, error) {
	return t.listen(l, log, func(m *material, _ net.Addr) *tls.Config {
		c := t.applicationServer(m)
		c.NextProtos = protocols
		if open != nil && open() {
			makeCertificateOptional(c)
		}
		return c
	})
}

// configurer returns the configuration for one client's handshake.
type configurer func(m *material, client net.Addr) *tls.Config

func (t *TLS) listen(l net.Listener, log *slog.Logger, configure configurer) (net.Listener, error) {
	if !t.Enabled() {
		return l, nil
	}
	s, err := newSource(t, log)
	if err != nil {
		return nil, err
	}
	return s.listen(l, configure), nil
}

func makeCertificateOptional(c *tls.Config) {
	checkName := c.VerifyConnection
	c.ClientAuth = tls.VerifyClientCertIfGiven
	c.VerifyConnection = func(state tls.ConnectionState) error {
		if len(state.PeerCertificates) == 0 {
			return nil
		}
		return checkName(state)
	}
}

// listen wraps l in TLS.
func (s *source) listen(l net.Listener, configure configurer) net.Listener {
	config := &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			hello.Conn.(*offering).protocols = hello.SupportedProtos
			return configure(s.current(), hello.Conn.RemoteAddr()), nil
		},
	}
	return &listener{l, config, s}
}

type listener struct {
	net.Listener
	config *tls.Config
	source *source
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	below := &records{Conn: raw}
	return &accepted{tlsConn: tls.Server(&offering{Conn: below}, l.config), below: below, source: l.source}, nil
}

// tlsConn is a *tls.Conn without HandshakeContext. Since Go 1.27, net/http calls that method if a
// connection has it, and then logs every failure itself, without a limit and without our reason.
type tlsConn interface {
	net.Conn
	ConnectionState() tls.ConnectionState
	Handshake() error
	CloseWrite() error
	NetConn() net.Conn
}

type accepted struct {
	tlsConn
	below  *records
	source *source
	failed sync.Once
}

// Read implements net.Conn.
func (c *accepted) Read(p []byte) (int, error) {
	if err := c.Handshake(); err != nil {
		c.failed.Do(func() { c.refuse(err) })
		return 0, err
	}
	return c.tlsConn.Read(p)
}

// Write implements net.Conn.
func (c *accepted) Write(p []byte) (int, error) {
	if err := c.Handshake(); err != nil {
		return 0, err
	}
	c.below.expect(len(p))
	return c.tlsConn.Write(p)
}

// refuse logs a failed handshake, and answers a plaintext HTTP client in plaintext.
func (c *accepted) refuse(err error) {
	c.source.refused(c.RemoteAddr(), err)
	var noTLS tls.RecordHeaderError
	if errors.As(err, &noTLS) && noTLS.Conn != nil && looksLikeHTTP(noTLS.RecordHeader) {
		const response = "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an " + phrase.HTTPS + " server.\n"
		_, _ = io.WriteString(noTLS.Conn, response) // or it has gone
	}
}

func looksLikeHTTP(begin [5]byte) bool {
	switch string(begin[:]) {
	case "GET /", "HEAD ", "POST ", "PUT /", "DELET", "OPTIO", "PRI *":
		return true
	}
	return false
}

// The log names a client once in logInterval, and no more than maxLogged in that time.
const (
	logInterval = time.Minute
	maxLogged   = 100
)

// refusals are the clients, by host and certificate, that the log has named since a time.
type refusals struct {
	mu    sync.Mutex
	since time.Time
	told  map[string]bool
}

func (r *refusals) admit(client string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.since) >= logInterval {
		r.since, r.told = now, make(map[string]bool)
	}
	if r.told[client] || len(r.told) >= maxLogged {
		return false
	}
	r.told[client] = true
	return true
}

// refused logs a failed handshake, unless the client just disconnected, as a port check does.
func (s *source) refused(client net.Addr, err error) {
	certificate, why := s.tls.reason(s.current(), err)
	if why == "" {
		return
	}
	host, _, bad := net.SplitHostPort(client.String())
	if bad != nil {
		host = client.String()
	}
	if s.refusals.admit(host+" "+certificate, time.Now()) {
		s.log.Warn("TLS connection refused", "client", client.String(), "certificate", certificate, "why", why)
	}
}

// reason returns the certificate of a client and why the handshake with it failed; both are empty
// if it went away.
func (t *TLS) reason(ours *material, err error) (certificate, why string) {
	var (
		unverified *tls.CertificateVerificationError
		unnamed    *notAllowed
		remote     *net.OpError
		noTLS      tls.RecordHeaderError
	)
	switch {
	case errors.As(err, &unverified) && len(unverified.UnverifiedCertificates) > 0:
		theirs := unverified.UnverifiedCertificates[0]
		return nameOf(theirs), whyNot(err, theirs, time.Now(), "an authority in ca-path "+t.CAPath)
	case errors.As(err, &unnamed):
		return nameOf(unnamed.certificate), unnamed.why
	case errors.As(err, &remote) && remote.Op == "remote error":
		return "none", "the client does not accept our " + nameOf(ours.certificate.Leaf) + ", which is for " + names(ours.certificate.Leaf) + " (" + strings.TrimPrefix(remote.Err.Error(), "tls: ") + ")"
	case errors.As(err, &noTLS):
		return "none", "the client does not use TLS"
	case err.Error() == "tls: client didn't provide a certificate":
		return "none", "the client has no certificate of an authority in ca-path " + t.CAPath
	case strings.HasPrefix(err.Error(), "tls: "):
		return "none", strings.TrimPrefix(err.Error(), "tls: ")
	}
	return "", ""
}
