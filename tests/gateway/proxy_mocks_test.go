package gateway

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/security/authority"
)

// mockSite runs a proxy in front of handlers that stand for gateways.
type mockSite struct {
	file                 proxyFile
	certs                string
	clientTLS, serverTLS *tls.Config
}

func newMockSite(t *testing.T, file proxyFile) *mockSite {
	dir := authority.Dir(t.TempDir())
	require.NoError(t, dir.Init(nil, time.Hour))
	files := dir.Config("gateway")
	pair, err := tls.LoadX509KeyPair(files.CertPath, files.KeyPath)
	require.NoError(t, err)
	client, err := files.HTTPClientConfig()
	require.NoError(t, err)

	server := &tls.Config{Certificates: []tls.Certificate{pair}, NextProtos: []string{"h2", "http/1.1"}}
	return &mockSite{file, filepath.Dir(files.CertPath), client, server}
}

// startProxy returns the URL of a new proxy.
func (s *mockSite) startProxy(t *testing.T, first, second http.Handler) string {
	addr, _ := s.file.start(t, s.certs, s.listen(t, first), s.listen(t, second))
	return s.file.url(addr)
}

// connKey has the net.Conn of a request in its context.
type connKey struct{}

func (s *mockSite) listen(t *testing.T, handler http.Handler) (addr string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	if s.file.tls {
		l = sniffed{tls.NewListener(l, s.serverTLS)}
	}

	server := &http.Server{Handler: handler, Protocols: new(http.Protocols)}
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(ctx, connKey{}, conn)
	}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	go func() { _ = server.Serve(l) }() // it ends with Close
	t.Cleanup(func() { _ = server.Close() })
	return l.Addr().String()
}

// sniffed hides TLS from net/http, which then knows HTTP/2 by its first bytes, as a gateway does.
type sniffed struct{ net.Listener }

func (l sniffed) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return struct{ net.Conn }{conn}, err
}
