package gateway

import (
	"context"
	"net/http"
	"testing"

	"google.golang.org/grpc"
)

// plainHTTP2 returns a client that speaks only HTTP/2, without TLS.
func plainHTTP2(t *testing.T) *http.Client {
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

// asProxy makes a gRPC client look like a proxy, whose connection a gateway serves through net/http.
var asProxy = grpc.WithPerRPCCredentials(proxyHeader{})

type proxyHeader struct{}

func (proxyHeader) RequireTransportSecurity() bool { return false }

func (proxyHeader) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"x-forwarded-proto": "http"}, nil
}
