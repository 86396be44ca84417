package network

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"

	"google.golang.org/grpc"
)

// Dial returns a gRPC connection to a member at addr, host:port. It connects with the
// first call.
func Dial(addr string, options ...grpc.DialOption) (*grpc.ClientConn, error) {
	defaults := []grpc.DialOption{grpc.WithNoProxy(), grpc.WithContextDialer(DialTCP)}
	return grpc.NewClient("passthrough:///"+addr, append(defaults, options...)...)
}

// DialTCP connects to a member. It keeps the system's times for TCP keepalive, as gRPC's own dialer does.
func DialTCP(ctx context.Context, addr string) (net.Conn, error) {
	d := net.Dialer{
		Resolver:        Resolver(),
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: -1, Interval: -1, Count: -1},
	}
	return d.DialContext(ctx, "tcp", addr)
}

// idleConnections covers the questions that a gateway asks the scheduler at once. With net/http's
// default of two, the others would cost a TLS handshake every time.
const idleConnections = 8

// HTTPClient returns a client for the HTTP ports of members; secure is nil for plaintext.
func HTTPClient(secure *tls.Config) *http.Client {
	d := &net.Dialer{Resolver: Resolver()}
	return &http.Client{Transport: &http.Transport{ // without Proxy there is none
		DialContext: d.DialContext, TLSClientConfig: secure, MaxIdleConnsPerHost: idleConnections,
	}}
}
