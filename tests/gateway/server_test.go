package gateway

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	pb "github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/security/securitytest"
	"github.com/flotillakv/flotilla/testcluster"
)

func (g *testGateway) awaitMetric(text string) {
	g.t.Helper()
	wait.Passes(g.t, func(t *assert.CollectT) {
		_, metrics := g.do("GET", "/metrics", "")
		assert.Contains(t, metrics, text)
	})
}

// silentScheduler returns the address of a port that never responds.
func silentScheduler(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l.Addr().String()
}

// sendText opens a connection, and sends a text on it.
func sendText(t *testing.T, addr, text string) (net.Conn, *bufio.Reader) {
	conn, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(wait.Deadline)))
	_, _ = io.WriteString(conn, text) // a read reports the error
	return conn, bufio.NewReader(conn)
}

// nextStatus returns the status of the next HTTP response, or 0 if there is none.
func nextStatus(from *bufio.Reader) int {
	response, err := http.ReadResponse(from, nil)
	if err != nil {
		return 0
	}
	return response.StatusCode
}

func TestServerWithoutAScheduler(t *testing.T) {
	t.Parallel()
	g := startGateway(t, silentScheduler(t), func(o *gateway.Options) { o.Timeout = 50 * time.Millisecond })
	for path, want := range map[string]int{"/livez": 200, "/readyz": 503, "/v1/kv/a": 503, "/debug/pprof/": 404} {
		got, body := g.do("GET", path, "")
		assert.Equal(t, want, got, "%s: %s", path, body)
	}
	health, err := healthpb.NewHealthClient(g.conn).Check(rpcContext(t), &healthpb.HealthCheckRequest{})
	require.NoError(t, err)
	require.Equal(t, healthpb.HealthCheckResponse_NOT_SERVING, health.Status)
	assertRPCError(t, beginRPC(rpcContext(t), t, g.conn, "Put", megabytePut), codes.Unavailable, "unavailable", "scheduler")
}

func TestServerLimitsHeaders(t *testing.T) {
	t.Parallel()
	_, responses := sendText(t, startGateway(t, silentScheduler(t)).Addr(), "GET /"+strings.Repeat("a", 133<<10))
	require.Equal(t, http.StatusRequestHeaderFieldsTooLarge, nextStatus(responses))
}

func TestServerLetsWritesFinishAtShutdown(t *testing.T) {
	t.Parallel()
	g := startGateway(t, testcluster.Start(t, testcluster.Stores(1)).Endpoint())
	ctx := rpcContext(t)
	health, err := healthpb.NewHealthClient(g.conn).Watch(t.Context(), &healthpb.HealthCheckRequest{Service: "flotilla.v1.KV"})
	require.NoError(t, err)
	awaitHealth := func(want healthpb.HealthCheckResponse_ServingStatus) {
		for r := new(healthpb.HealthCheckResponse); r.Status != want; {
			require.NoError(t, health.RecvMsg(r))
		}
	}
	awaitHealth(healthpb.HealthCheckResponse_SERVING)
	watch := beginRPC(ctx, t, g.conn, "Watch", &pb.WatchRequest{})
	require.NoError(t, watch.RecvMsg(new(pb.WatchResponse)))
	put, resume := pausedPut(t, g.Addr())
	web, responses := sendText(t, g.Addr(), "PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4\r\nExpect: 100-continue\r\n\r\n")
	require.Equal(t, http.StatusContinue, nextStatus(responses))

	go g.Shutdown(ctx)
	assertRPCError(t, watch, codes.Unavailable, "unavailable", "stopping")
	awaitHealth(healthpb.HealthCheckResponse_NOT_SERVING)
	resume()
	require.NoError(t, put.RecvMsg(new(pb.PutResponse)))
	_, err = io.WriteString(web, "late")
	require.NoError(t, err)
	require.Equal(t, http.StatusNoContent, nextStatus(responses))
	g.Close() // waits for the shutdown
	require.NoError(t, ctx.Err(), "the open watch of the health must not use up the time")
}

func TestServerWithTLS(t *testing.T) {
	t.Parallel()
	authority, dir := securitytest.New(t), t.TempDir()
	own := authority.Write(t, dir, "gateway", -time.Hour, time.Hour)
	own.AllowedCN = []string{"client"}
	g := startGateway(t, silentScheduler(t), func(o *gateway.Options) { o.TLS = &own })
	configOf := func(name string) *tls.Config {
		files := authority.Write(t, t.TempDir(), name, -time.Hour, time.Hour)
		config, err := files.HTTPClientConfig()
		require.NoError(t, err)
		return config
	}
	// call returns the name in the gateway's certificate, or "" if both protocols reject the client.
	call := func(config *tls.Config) string {
		conn := dialGateway(t, g.Addr(), grpc.WithTransportCredentials(credentials.NewTLS(config)))
		_, rpcErr := healthpb.NewHealthClient(conn).Check(rpcContext(t), &healthpb.HealthCheckRequest{})
		web := http.Client{Transport: &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: true}} // as curl does
		response, err := web.Get("https://" + g.Addr() + "/livez")
		if err != nil {
			require.Error(t, rpcErr, err)
			return ""
		}
		defer response.Body.Close()
		require.NoError(t, rpcErr)
		require.Equal(t, http.StatusOK, response.StatusCode)
		return response.TLS.PeerCertificates[0].Subject.CommonName
	}
	require.Equal(t, "gateway", call(configOf("client")))
	require.Empty(t, call(configOf("stranger")))
	require.Empty(t, call(&tls.Config{RootCAs: configOf("client").RootCAs}))
	authority.Write(t, dir, "a renewed gateway", -time.Hour, time.Hour)
	require.Equal(t, "a renewed gateway", call(configOf("client")))
}
