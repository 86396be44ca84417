package bucket

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/testkit/s3test"
)

// TestMain fails the run if a test dials anything but a loopback address. It rejects such an
// address before any name is resolved. The guard also covers what the library falls back on: the
// default HTTP client and the resolver.
func TestMain(m *testing.M) {
	var strayed atomic.Bool
	connect := dial
	dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if to, err := netip.ParseAddrPort(addr); err != nil || !to.Addr().IsLoopback() {
			strayed.Store(true)
			fmt.Fprintln(os.Stderr, "FAIL: a test has tried to dial", addr)
			return nil, net.ErrClosed
		}
		return connect(ctx, network, addr)
	}
	http.DefaultTransport = &http.Transport{DialContext: dial}
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return dial(ctx, network, "a name server") // which is always rejected
	}}
	minio.DefaultRetryUnit = 10 * time.Microsecond
	if code := m.Run(); code != 0 || strayed.Load() {
		os.Exit(1)
	}
}

// startS3 starts a fake service, and sets the environment for it.
func startS3(t *testing.T) *s3test.Server {
	s := s3test.Start(t)
	s.Setenv(t)
	return s
}

func open(t *testing.T, url string) Bucket {
	t.Helper()
	b, err := Open(t.Context(), url)
	require.NoError(t, err)
	return b
}

// requireProblem checks an error's code, and that its message or its advice contains the texts.
// Every secret of these tests contains "-secret-".
func requireProblem(t *testing.T, err error, code string, texts ...string) {
	t.Helper()
	require.Error(t, err)
	entry, source := errcode.Of(err)
	require.Equal(t, code, entry.Code, "%v", err)
	advice := source.(interface{ Advice() string }).Advice()
	require.NotEmpty(t, advice)
	shown := err.Error() + ". Try: " + advice
	t.Log(shown)
	for _, text := range texts {
		require.Contains(t, shown, text)
	}
	require.NotContains(t, shown, "-secret-")
	require.False(t, strings.ContainsAny(shown, "\n\x1b"), "%q", shown)
	require.NotErrorIs(t, err, os.ErrNotExist)
	require.NotErrorIs(t, err, os.ErrExist)
}
