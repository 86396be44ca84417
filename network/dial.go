package network

import (
	"crypto/tls"
	"net"
	"net/http"

	"google.golang.org/grpc"
)

// Dial returns a gRPC connection to a member at addr, host:port. It connects with the
// first call.
func Dial(addr string, options ...grpc.DialOption) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+addr, append([]grpc.DialOption{grpc.WithNoProxy()}, options...)...)
}

// HTTPClient returns a client for the HTTP ports of members; secure is nil for plaintext.
func HTTPClient(secure *tls.Config) *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: new(net.Dialer).DialContext, TLSClientConfig: secure}} // without Proxy there is none
}
