package caller

import (
	"context"
	"net/url"

	"google.golang.org/grpc"
)

// forwardHeader is the metadata in which a gateway names its caller. The value is a URL query,
// because metadata must be ASCII.
const forwardHeader = "flotilla-caller"

// Forward returns the option with which a gateway names its caller in every call and stream of a
// connection. The zero Identity sends nothing.
func Forward(id Identity) grpc.DialOption {
	if id == (Identity{}) {
		return grpc.EmptyDialOption{}
	}
	return grpc.WithPerRPCCredentials(forwarding{forwardHeader: id.encode()})
}

// forwarding implements credentials.PerRPCCredentials.
type forwarding map[string]string

func (f forwarding) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return f, nil
}

func (forwarding) RequireTransportSecurity() bool { return true }

func (id Identity) encode() string {
	return url.Values{"cn": {id.commonName}, "user": {id.user}, "serial": {id.serial}}.Encode()
}
