package ready

import (
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/probe"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/securitytest"
)

func serve(t *testing.T, tls security.TLS, h http.HandlerFunc) string {
	port, err := probe.Listen("127.0.0.1:0", &tls, h, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	go func() { _ = port.Serve() }()
	t.Cleanup(port.Close)
	return port.Addr()
}

// readyAfter returns the probes of a server that fails so many checks of its readiness.
func readyAfter(failures int64) http.HandlerFunc {
	var asked atomic.Int64
	return probe.NewMux(probe.Options{Ready: probe.Probe{
		Checks: func() []probe.Check { return []probe.Check{{Name: "joined\x1b[2J", OK: asked.Add(1) > failures}} },
		Format: func(c probe.Check) string { return c.Name },
	}}).ServeHTTP
}

func expect(t *testing.T, exit int, text string, args ...string) {
	t.Helper()
	var out strings.Builder
	assert.Equal(t, exit, command.Run(Command, args, &out, &out), "%q: %s", args, &out)
	assert.Contains(t, out.String(), text)
}

func TestReadyAndLive(t *testing.T) {
	addr := serve(t, security.TLS{}, readyAfter(2))
	expect(t, 0, addr+" is live\n", addr, "--live")
	expect(t, 4, `is not ready: [-]joined\u001b[2J`, addr)
	expect(t, 0, addr+" is ready\n", addr, "--wait")
	expect(t, 0, `{"addr":"`+addr+`","state":"ready"}`, addr, "-o", "json")
}

func TestOtherServersAreNotReady(t *testing.T) {
	page := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "<html>") }
	redirect := http.RedirectHandler("http://"+serve(t, security.TLS{}, readyAfter(0))+"/readyz", http.StatusFound)
	grpc := func(w http.ResponseWriter, _ *http.Request) {
		if conn, _, err := http.NewResponseController(w).Hijack(); assert.NoError(t, err) {
			_, _ = io.WriteString(conn, "\x00\x00\x00\x04\x00\x00\x00\x00\x00") // the first frame of HTTP/2
			_ = conn.Close()
		}
	}
	for _, h := range []http.HandlerFunc{http.NotFound, page, redirect.ServeHTTP, grpc} {
		expect(t, 1, "does not respond like a probe", serve(t, security.TLS{}, h), "--wait", "--timeout=1h")
	}
	silent := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	aborts := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	for _, h := range []http.HandlerFunc{silent, aborts} {
		expect(t, 5, "does not respond: ", serve(t, security.TLS{}, h), "--wait", "--timeout=50ms")
	}
}

func TestCertificates(t *testing.T) {
	authority := securitytest.New(t)
	own := authority.Write(t, t.TempDir(), "store", -time.Minute, time.Hour)
	foreign := securitytest.Named(t, "other").Write(t, t.TempDir(), "store", -time.Minute, time.Hour)
	with := func(addr string, trusted, files security.TLS) []string {
		return []string{addr, "--wait", "--timeout=1h", "--ca-path", trusted.CAPath, "--cert-path", files.CertPath, "--key-path", files.KeyPath}
	}
	addr := serve(t, own, readyAfter(0))
	expect(t, 0, "is ready", with(addr, own, own)...)
	expect(t, 8, "requires TLS", addr, "--wait")
	expect(t, 8, "refuses our certificate", with(addr, own, foreign)...)
	expect(t, 5, "the server's ", with(addr, foreign, own)...)
	expect(t, 5, "does not use TLS", with(serve(t, security.TLS{}, readyAfter(0)), own, own)...)
	expect(t, 2, "needs cert-path and key-path", addr, "--ca-path", own.CAPath)
	expect(t, 2, "not positive", addr, "--timeout=0")
}

func TestBadAddresses(t *testing.T) {
	for _, args := range [][]string{nil, {"store", "gateway"}, {""}, {"stores"}, {":1"}, {"a:99999"}, {"http://a:1"}, {"a/b:1"}, {"u@a:1"}, {"a b:1"}} {
		_, err := address(args)
		assert.Equal(t, 2, command.ExitCode(err), "%q", args)
	}
}
