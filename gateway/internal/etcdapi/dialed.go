package etcdapi

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/grpc/metadata"

	"github.com/flotillakv/flotilla/internal/hosts"
)

// A proxy describes the client's request in these headers. They need no trust, because they change
// only the response to their sender.
const (
	forwardedHost  = "x-forwarded-host"
	forwardedPort  = "x-forwarded-port"
	forwardedProto = "x-forwarded-proto"
)

// dialed is the address that a client has dialed, as far as its request shows it.
type dialed struct {
	scheme, host, port string // each may be empty; there is no port without a host
	proxied            bool   // a proxy has named the scheme or the port
}

// dialedBy reads the headers of a call. The handlers of JSON pass the host as forwardedHost.
func dialedBy(ctx context.Context) (d dialed) {
	first := func(key string) string {
		values := metadata.ValueFromIncomingContext(ctx, key)
		nearestToClient, _, _ := strings.Cut(strings.Join(values, ","), ",")
		return strings.TrimSpace(nearestToClient)
	}

	authority := cmp.Or(first(forwardedHost), first(":authority"))
	u, err := url.Parse("//" + authority)
	if err != nil || u.Host != authority || u.Hostname() == "" {
		return dialed{}
	}
	d.host, d.proxied = u.Hostname(), first(forwardedProto) != "" || first(forwardedPort) != ""

	port := cmp.Or(u.Port(), first(forwardedPort))
	if number, err := strconv.ParseUint(port, 10, 16); err == nil && number > 0 {
		d.port = port
	}
	if scheme := strings.ToLower(first(forwardedProto)); scheme == "http" || scheme == "https" {
		d.scheme = scheme
	}

	// Clients parse the address with a scheme, which makes the rules for a host stricter.
	if _, err := url.Parse("http://" + d.addr()); err != nil {
		return dialed{}
	}
	return d
}

// matchHeader selects the headers of a JSON request that its call gets as metadata.
func matchHeader(name string) (key string, passed bool) {
	if key := strings.ToLower(name); key == forwardedPort || key == forwardedProto {
		return key, true
	}
	return runtime.DefaultHeaderMatcher(name)
}

func (d dialed) addr() string { return net.JoinHostPort(d.host, d.port) }

// names reports whether the client has dialed addr itself.
func (d dialed) names(addr string) bool {
	return strings.EqualFold(d.addr(), addr) || hosts.IsLoopback(d.addr()) && hosts.IsLoopback(addr) && d.hasPortOf(addr)
}

// mayBeAliasOf reports whether the client may have reached addr under another name, without a balancer.
func (d dialed) mayBeAliasOf(addr string) bool { return !d.proxied && d.hasPortOf(addr) }

func (d dialed) hasPortOf(addr string) bool { return strings.HasSuffix(addr, ":"+d.port) }
