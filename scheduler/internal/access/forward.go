package access

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"strconv"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/security/guard"
)

// userHeader names the caller of a forwarded call or request.
const userHeader = "flotilla-user"

// hostHeader names the host from which a forwarded call came.
const hostHeader = "flotilla-caller-host"

// CallerHost returns the host from which a call came, directly or through another member.
func (p *Port) CallerHost(ctx context.Context) string {
	named := metadata.ValueFromIncomingContext(ctx, hostHeader)
	if len(named) > 0 && net.ParseIP(named[0]) != nil && guard.CallAllowed(ctx, p.Guard.TLS, guard.Peer) {
		return named[0]
	}

	from, ok := peer.FromContext(ctx)
	if !ok {
		return ""
	}
	host, _, _ := net.SplitHostPort(from.Addr.String()) // empty if the address has another form
	return host
}

// ForwardCall returns the context in which a member passes a gRPC call on.
func (p *Port) ForwardCall(ctx context.Context) context.Context {
	ctx = metadata.AppendToOutgoingContext(ctx, hostHeader, p.CallerHost(ctx))
	if p.FromGateway(ctx) {
		ctx = metadata.AppendToOutgoingContext(ctx, gatewayHeader, "1")
	}
	if who := caller.From(ctx); who.Serial != "" {
		return metadata.AppendToOutgoingContext(ctx, userHeader, encode(who))
	}
	return ctx
}

// ForwardRequest names the caller in an HTTP request that a member passes on. It must run after the
// proxy has removed the headers that the caller lists in Connection.
func ForwardRequest(out *http.Request) {
	out.Header.Set(userHeader, encode(caller.From(out.Context())))
}

func encode(who keyspace.Caller) string {
	fields := url.Values{"user": {who.User}, "serial": {who.Serial}, "privileged": {strconv.FormatBool(who.Privileged)}}
	return certinfo.Info(who.Certificate).AddTo(fields).Encode()
}

// original returns the caller for whom direct acts. It believes only those who have every right
// anyway.
func (p *Port) original(direct keyspace.Caller, headers []string) keyspace.Caller {
	if trusted := direct.Privileged || len(p.Guard.TLS.AdminCN) == 0; !trusted || len(headers) == 0 {
		return direct
	}
	named, _ := url.ParseQuery(headers[0]) // a malformed header names a user without rights
	who := keyspace.Caller{User: named.Get("user"), Serial: named.Get("serial"), Privileged: named.Get("privileged") == "true"}

	// An earlier member does not describe the certificate. That must not cut off the stores.
	if info := certinfo.From(named); who.Serial != "" && !(info.Missing && caller.IsServer(p.Guard.TLS, who.User)) {
		who.Certificate = info
	}
	return who
}
