package gateway

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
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
	var probed atomic.Bool
	noting := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		first.ServeHTTP(w, r)
		probed.Store(true)
	})

	addr, _ := s.file.start(t, s.certs, s.listen(t, noting), s.listen(t, second))
	if s.file.program == haproxyProgram { // an earlier connection would wait for a second
		wait.Until(t, "HAProxy has checked a gateway", probed.Load)
	}
	return s.file.url(addr)
}

// serveProbe responds like a gateway whose site serves by a promotion, or does not serve if that is
// empty. It reports whether the request was for the probe.
func serveProbe(w http.ResponseWriter, r *http.Request, promotion string) bool {
	if r.URL.Path != "/serving" {
		return false
	}

	w.Header().Set("Cache-Control", "no-store")
	if promotion == "" {
		w.WriteHeader(http.StatusServiceUnavailable)
	} else {
		w.Header().Set("Flotilla-Promotion", promotion)
	}
	return true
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
