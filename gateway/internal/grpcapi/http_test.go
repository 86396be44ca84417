package grpcapi

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"github.com/flotillakv/flotilla/gateway/internal/core"
)

type oneConn struct {
	net.Listener
	conn net.Conn
}

func (l oneConn) Accept() (net.Conn, error) { return l.conn, nil }

func TestCallsThroughNetHTTPShareTheLimitOfTheirConnection(t *testing.T) {
	synctest.Test(t, testCallsThroughNetHTTPShareTheLimitOfTheirConnection)
}

func testCallsThroughNetHTTPShareTheLimitOfTheirConnection(t *testing.T) {
	raw, _ := net.Pipe()
	conn, err := concealing{oneConn{conn: raw}}.Accept()
	require.NoError(t, err)

	// Each call begins the next one before it ends.
	begun := 0
	o := &MixedOptions{Stall: time.Minute}
	serve := func() {
		serveCall(httptest.NewRecorder(), httptest.NewRequest("POST", "/service/Method", nil), conn.(*concealed), o)
	}
	o.Handler = func(_ any, stream grpc.ServerStream) error {
		return ServeStranger(new(core.Connections), stream, func(func(any) error) (any, error) {
			if begun++; begun <= maxStrangerCalls {
				serve()
			}
			return nil, io.EOF
		})
	}
	serve()
	assert.Equal(t, maxStrangerCalls, begun)
}

// ServeMixed relies on net/http to clear the deadline of ReadHeaderTimeout (golang/go#80876).
func TestHTTP2OutlivesTheTimeForHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web := &http.Server{
			ReadHeaderTimeout: 10 * time.Second,
			ConnContext:       func(ctx context.Context, _ net.Conn) context.Context { return ctx },
			Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				time.Sleep(30 * time.Second) //sleep: the time is virtual
				w.WriteHeader(http.StatusNoContent)
			}),
		}
		l := bufconn.Listen(64 << 10)
		go func() { _ = ServeMixed(web, l, MixedOptions{Stall: time.Minute, MaxStreams: 10}) }()
		defer func() { assert.NoError(t, web.Close()) }()

		transport := &http.Transport{
			Protocols:   new(http.Protocols),
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return l.DialContext(ctx) },
		}
		transport.Protocols.SetUnencryptedHTTP2(true)

		response, err := (&http.Client{Transport: transport}).Get("http://gateway/")
		require.NoError(t, err)
		assert.NoError(t, response.Body.Close())
		assert.Equal(t, http.StatusNoContent, response.StatusCode)
	})
}
