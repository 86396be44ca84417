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
	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

// jetcd logs in for each call until it has a token, and a proxy sends the logins of all its clients.
func (c tokenCluster) loginsThatComeTogetherAreServed(t *testing.T) {
	login := &etcdpb.AuthenticateRequest{Name: "shop", Password: c.tokens["shop"].Secret}
	for _, options := range [][]grpc.DialOption{nil, {asProxy}} {
		auth := etcdpb.NewAuthClient(c.bearer(t, "").Dial(c.etcd, options...))
		var logins errgroup.Group
		for range 500 {
			logins.Go(func() error { return errorOnly(auth.Authenticate(c.ctx, login)) })
		}
		assert.NoError(t, logins.Wait())
	}
}

// The first requests of a connection keep their slots, so the others must not wait for those.
func (c tokenCluster) aProxysFirstRequestsMayLast(t *testing.T) {
	// The gateway does not know the token yet, so all watches arrive before the first is admitted.
	token, _, err := c.access.AddToken(c.ctx, accessadmin.TokenOptions{User: "shop"})
	require.NoError(t, err)
	health := healthpb.NewHealthClient(c.bearer(t, token.Secret).Dial(c.etcd, asProxy))

	var watches errgroup.Group
	for range 100 {
		watches.Go(func() error {
			stream, err := health.Watch(c.ctx, new(healthpb.HealthCheckRequest))
			if err != nil {
				return err
			}
			return errorOnly(stream.Recv())
		})
	}
	assert.NoError(t, watches.Wait())
}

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
