package gateway

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/rig"
)

// offering returns a client with one connection, for which it offers the protocols. It speaks HTTP/2
// unless the server has chosen HTTP/1.1.
func (c *securedCluster) offering(t *testing.T, user, addr string, protocols ...string) *etcdUser {
	files := authority.Files(string(c.Certs) + "/" + user)
	config, err := files.HTTPClientConfig()
	require.NoError(t, err)
	config.NextProtos = protocols

	conn, err := tls.Dial("tcp", addr, config)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	if conn.ConnectionState().NegotiatedProtocol == "http/1.1" {
		return newEtcdUser(t, nil, c.As(user).HTTP(), "https://"+addr)
	}

	// The transport takes the connection for an unencrypted one, and so makes no handshake of its own.
	h2 := plainHTTP2(t)
	h2.Transport.(*http.Transport).DialContext = func(context.Context, string, string) (net.Conn, error) {
		return struct{ net.Conn }{conn}, nil
	}
	return newEtcdUser(t, nil, h2, "http://"+addr)
}

// callByHand makes a gRPC call with an empty request, and returns the code of its status.
func (u *etcdUser) callByHand(method string, header ...string) string {
	header = append(header, "Content-Type", "application/grpc", "TE", "trailers")
	resp := u.open("POST", method, bytes.NewReader(make([]byte, 5)), header...)
	require.NoError(u.t, errorOnly(io.Copy(io.Discard, resp.Body)))
	return resp.Header.Get("Grpc-Status") + resp.Trailer.Get("Grpc-Status")
}

func TestEveryOfferOfProtocolsIsServed(t *testing.T) {
	t.Parallel()
	c := startSecuredCluster(t)
	createEtcdKeyspace(t, c.As("admin"), "k8s")
	etcd := c.startEtcd(t, "gateway")("admin")
	require.NoError(t, etcd.put("a", 1))
	etcdAddr := strings.TrimPrefix(etcd.url, "https://")

	for _, port := range []struct{ addr, method, request, part string }{
		{etcdAddr, etcdpb.Maintenance_Status_FullMethodName, "POST /v3/maintenance/status", "leader"},
		{c.gateway, healthpb.Health_Check_FullMethodName, "GET /v1/scan?keyspace=orders", "{"},
	} {
		body := ""
		if strings.HasPrefix(port.request, "POST") {
			body = "{}"
		}

		for _, protocols := range [][]string{{"h2", "http/1.1"}, {"http/1.1", "h2"}, {"h2"}, nil} {
			u := c.offering(t, "admin", port.addr, protocols...)
			u.expectJSON(port.request, body, 200, port.part)
			assert.Equal(t, "0", u.callByHand(port.method), protocols)

			// When gRPC comes first, only the offer or a proxy's header shows that more may follow.
			var header []string
			if len(protocols) < 2 {
				header = []string{"X-Forwarded-Proto", "https"}
			}
			u = c.offering(t, "admin", port.addr, protocols...)
			assert.Equal(t, "0", u.callByHand(port.method, header...), protocols)
			u.expectJSON(port.request, body, 200, port.part)
		}

		old := c.offering(t, "admin", port.addr, "http/1.1")
		old.expectJSON(port.request, body, 200, port.part)
		old.expectJSON("POST "+port.method, "", 505, "needs HTTP/2", "Content-Type", "application/grpc")

		// gRPC's own transport rejects other requests, which shows that it has this connection.
		native := c.offering(t, "admin", port.addr, "h2")
		assert.Equal(t, "0", native.callByHand(port.method))
		native.expectJSON(port.request, body, 415, "")
	}

	stranger := c.offering(t, "zoe", etcdAddr, "h2", "http/1.1")
	assert.Equal(t, "7", stranger.callByHand(etcdpb.Maintenance_Status_FullMethodName))
	stranger.expectJSON("POST /v3/maintenance/status", "{}", 403, "denied")
}

// TestCallsThroughNetHTTP repeats the cases about limits for clients that are not on gRPC's transport.
func TestCallsThroughNetHTTP(t *testing.T) {
	t.Parallel()
	scheduler := rig.Start(t, rig.Options{}).Endpoints()[0]

	for name, run := range map[string]func(etcdCase, *testing.T){
		"sizes":       etcdCase.sizes,
		"memory":      etcdCase.memory,
		"slow-lists":  etcdCase.slowLists,
		"shutdown":    etcdCase.shutdown,
		"paused-list": etcdCase.pausedList,
		"rejections":  etcdCase.rejectionsAwaitTheBody,
		"stalls":      etcdCase.stallsEndOnlyTheirCalls,
		"own-port":    etcdCase.ownPortThroughNetHTTP,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			admin := rig.Plaintext(t, scheduler)
			createEtcdKeyspace(t, admin, name)
			run(etcdCase{name, scheduler, admin, keyspaceadmin.New(admin.Admin()), true}, t)
		})
	}
}

func (c etcdCase) stallsEndOnlyTheirCalls(t *testing.T) {
	g, u := c.start(t, withOneList)
	require.NoError(t, u.put("k", 1<<20))
	quiet := bufio.NewReader(u.open("POST", "/v3/watch", strings.NewReader(`{"create_request":{"key":"YQ=="}}`)).Body)
	require.NoError(t, errorOnly(quiet.ReadString('\n')))

	slow := g.etcd(c.name, grpc.WithStaticStreamWindowSize(64<<10))
	watch := slow.watch("a")
	unread, err := slow.RangeStream(u.ctx, prefixRange("k"))
	require.NoError(t, err)
	require.NoError(t, errorOnly(unread.Header()))
	require.Equal(t, 1, u.countStreamed("k"), "this list needs the place of the unread one")
	assert.Error(t, errorOnly(unread.Recv()))

	silent, err := slow.conn.NewStream(u.ctx, &grpc.StreamDesc{ClientStreams: true}, etcdpb.KV_Put_FullMethodName)
	require.NoError(t, err)
	assert.Error(t, silent.RecvMsg(new(etcdpb.PutResponse)))

	// Both watches have now been quiet for longer than a client may stall.
	require.NoError(t, u.put("a", 1))
	assert.NoError(t, errorOnly(watch.Recv()))
	line, err := quiet.ReadString('\n')
	require.NoError(t, err)
	assert.Contains(t, line, "events")
}

// A response that ends before the request's body resets the stream, which makes curl drop it.
func (c etcdCase) rejectionsAwaitTheBody(t *testing.T) {
	g, _ := c.start(t)
	for _, url := range []string{"http://" + g.EtcdAddr(c.name) + "/v3/kv/put", "http://" + g.Addr() + "/v1/txn"} {
		body, sender := io.Pipe()
		sent := make(chan error, 1)
		go func() {
			_, err := sender.Write(make([]byte, 512<<10)) // more than the stream's window
			sent <- errors.Join(err, sender.Close())
		}()

		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, body)
		require.NoError(t, err)
		req.Header.Set("Origin", "https://example.com")
		resp, err := plainHTTP2(t).Do(req)
		require.NoError(t, err)
		assert.Equal(t, http.StatusForbidden, resp.StatusCode, url)
		assert.NoError(t, resp.Body.Close())
		assert.NoError(t, <-sent, url)
	}
}

func (c etcdCase) ownPortThroughNetHTTP(t *testing.T) {
	g, u := c.start(t)
	conn := dialGateway(t, g.Addr(), asProxy, grpc.WithDefaultCallOptions(grpc.UseCompressor("gzip")))
	kv, key, value := gatewaypb.NewKVClient(conn), []byte("own"), bytes.Repeat([]byte("v"), 5<<20)

	require.NoError(t, errorOnly(kv.Put(u.ctx, &gatewaypb.PutRequest{Key: key, Value: value, Txn: true})))
	got, err := kv.Get(u.ctx, &gatewaypb.GetRequest{Key: key, Txn: true})
	require.NoError(t, err)
	assert.True(t, bytes.Equal(value, got.Value))

	var trailer metadata.MD
	_, err = kv.Get(u.ctx, &gatewaypb.GetRequest{Key: key, Keyspace: c.name}, grpc.Trailer(&trailer))
	expectStatus(t, err, codes.FailedPrecondition, "etcd client")
	assert.NotEmpty(t, trailer.Get(errcode.Header))
	expectStatus(t, errorOnly(etcdpb.NewKVClient(conn).Range(u.ctx, prefixRange("a"))), codes.Unimplemented, "8380")

	// A scan with long keys fits the limit on headers.
	g.web = plainHTTP2(t)
	long := strings.Repeat("%FF", 8000)
	code, text := g.do("GET", fmt.Sprintf("/v1/scan?txn=true&prefix=%s&start=%[1]s", long), "")
	assert.Equal(t, 200, code, "%.200s", text)

	health, err := healthpb.NewHealthClient(conn).Watch(u.ctx, new(healthpb.HealthCheckRequest))
	require.NoError(t, err)
	require.NoError(t, errorOnly(health.Recv()))
	g.Shutdown(u.ctx)
	require.NoError(t, context.Cause(u.ctx), "the shutdown has waited for the stream")
}
