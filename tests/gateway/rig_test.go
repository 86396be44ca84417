package gateway

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// testGateway is a gateway in this process, with plaintext clients for both protocols.
type testGateway struct {
	*gateway.Server
	t    *testing.T
	url  string // without a final slash
	web  *http.Client
	conn *grpc.ClientConn
	kv   gatewaypb.KVClient

	etcdOptions []grpc.DialOption
}

// startGateway runs a gateway until the test ends.
func startGateway(t *testing.T, scheduler string, adjust ...func(*gateway.Options)) *testGateway {
	t.Helper()
	o := gateway.Options{Addr: "127.0.0.1:0", Schedulers: []string{scheduler}}
	for _, change := range adjust {
		change(&o)
	}
	s, err := gateway.Start(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(s.Close)
	conn := dialGateway(t, s.Addr())
	return &testGateway{s, t, "http://" + s.Addr(), network.HTTPClient(nil), conn, gatewaypb.NewKVClient(conn), nil}
}

// dialGateway returns a connection that is plaintext unless an option says otherwise.
func dialGateway(t *testing.T, addr string, options ...grpc.DialOption) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient(addr, append([]grpc.DialOption{
		grpc.WithNoProxy(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(16 << 20)),
	}, options...)...)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// do returns the status and the body of an HTTP response, or 0 and the error if there is none.
func (g *testGateway) do(method, path, body string) (int, string) {
	request, err := http.NewRequestWithContext(g.t.Context(), method, g.url+path, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	if method == http.MethodPost {
		request.Header.Set("Content-Type", "application/json")
	}
	response, err := g.web.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(text)
}
