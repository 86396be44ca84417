package gateway

import (
	"bytes"
	"crypto/tls"
	"io"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
)

// No limit of an application counts these calls, so they must not last.
func (c tokenCluster) aStrangerThatStallsIsDisconnected(t *testing.T) {
	var clients sync.WaitGroup
	for _, addr := range []string{c.gateway, c.etcd} {
		for _, sendsRequest := range []bool{false, true} {
			conn := c.beginHealthCheck(t, addr, sendsRequest)
			clients.Go(func() {
				_, err := io.Copy(io.Discard, conn)
				assert.NotErrorIs(t, err, os.ErrDeadlineExceeded, "at %s, with a request: %t", addr, sendsRequest)
			})
		}
	}
	clients.Wait()
}

// beginHealthCheck returns a connection without a credential, which has no window for a response.
func (c tokenCluster) beginHealthCheck(t *testing.T, addr string, sendsRequest bool) *tls.Conn {
	config := c.bearer(t, "").tls
	config.NextProtos = []string{http2.NextProtoTLS}
	conn, err := tls.Dial("tcp", addr, config)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute))) // after that, a ping that is not answered closes it too

	var headers bytes.Buffer
	encoder := hpack.NewEncoder(&headers)
	for _, field := range [][2]string{
		{":method", "POST"}, {":scheme", "https"}, {":authority", addr}, {":path", healthpb.Health_Check_FullMethodName},
		{"content-type", "application/grpc"},
	} {
		require.NoError(t, encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]}))
	}

	require.NoError(t, errorOnly(io.WriteString(conn, http2.ClientPreface)))
	frames := http2.NewFramer(conn, nil)
	require.NoError(t, frames.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 0}))
	require.NoError(t, frames.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: headers.Bytes(), EndHeaders: true}))
	if sendsRequest {
		require.NoError(t, frames.WriteData(1, true, make([]byte, 5))) // an empty message
	}
	return conn
}
