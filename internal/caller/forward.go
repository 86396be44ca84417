package caller

import (
	"context"
	"math/big"
	"net/url"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/security"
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
	fields := url.Values{"cn": {id.commonName}, "user": {id.user}, "serial": {id.serial}}
	if id.token {
		fields.Set("token", "1")
	}
	return id.certificate.AddTo(fields).Encode()
}

// decode rejects a serial number in another form than that of encode, which would escape its
// revocation. It ignores fields that a newer gateway may add.
func decode(text string) (_ Identity, ok bool) {
	fields, err := url.ParseQuery(text)
	serial, ok := new(big.Int).SetString(fields.Get("serial"), 16)
	if err != nil || !ok {
		return Identity{}, false
	}
	id := Identity{commonName: fields.Get("cn"), user: fields.Get("user"), serial: serial.Text(16), certificate: certinfo.From(fields)}
	id.token = fields.Has("token")
	return id, id.serial == fields.Get("serial")
}

// Original returns the caller whose rights apply to a gRPC call to a store: the one that a gateway
// names, or else the sender. With a *keyspace.Refusal it returns a caller without a certificate.
func Original(ctx context.Context, t *security.TLS) (keyspace.Caller, error) {
	return original(Sender(ctx), metadata.ValueFromIncomingContext(ctx, forwardHeader), t)
}

var errGatewayItself = keyspace.Denied.Errorf("a gateway's certificate has no rights of its own: use a client's certificate")

func original(sender Identity, named []string, t *security.TLS) (none keyspace.Caller, _ error) {
	switch gateway := sender.IsGateway(t); {
	case !gateway && len(named) == 0:
		return sender.caller(t), nil
	case !gateway:
		return none, keyspace.Denied.Errorf("the store does not accept the common name %q as a gateway's: "+
			"give the gateway a certificate of its own, and list its common name in security.cert-gateway-cn of every store", sender.commonName)
	case len(named) == 0:
		return none, errGatewayItself
	}
	id, ok := decode(named[0])
	switch {
	case !ok || len(named) > 1:
		return none, keyspace.Denied.Errorf("the metadata %s does not name exactly one caller", forwardHeader)
	case id.IsGateway(t):
		return none, errGatewayItself
	case !id.token && len(t.AllowedCN) > 0 && !id.in(t.AllowedCN) && !id.in(t.SchedulerCN): // as in a handshake
		return none, keyspace.Denied.Errorf("the common name %q is not in the store's security.cert-allowed-cn", id.commonName)
	}
	who := id.caller(t)
	who.Via = sender.serial
	return who, nil
}
