package doctor

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/internal/rpc/socketerr"
	"github.com/flotillakv/flotilla/network"
)

const resolveAdvice = "correct %s, or add the name to DNS or /etc/hosts"

func tryPort(ctx context.Context, addr string) error {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	return l.Close()
}

func judgePort(port setting, err error) check {
	c := check{Name: "port", Subject: port.value}
	switch {
	case err == nil:
		return c.ok("the port is free")
	case errors.Is(err, socketerr.AddrInUse):
		return c.is(failed, "in_use", "the port is in use, perhaps because the server is already running").try("stop the process that uses it, or change %s", port.key)
	case errors.As(err, new(*net.DNSError)):
		return c.is(failed, "unresolved", "%v", err).try(resolveAdvice, port.key)
	case errors.Is(err, fs.ErrPermission):
		return c.is(failed, "denied", "this user may not listen on the port").try("set %s to a port above 1023", port.key)
	}
	return c.is(failed, "error", "the server cannot listen there: %v", rootCause(err)).try("set %s to an address of this machine", port.key)
}

// resolution holds the IP addresses of a host.
type resolution struct {
	ips []string
	err error
}

func resolve(ctx context.Context, a advertised) (r resolution) {
	r.ips, r.err = net.DefaultResolver.LookupHost(ctx, hosts.NameOf(a.value))
	return r
}

// judgeAddress accepts an address that is not this machine's, because a port may be forwarded.
func judgeAddress(a advertised, r resolution, remotePeers bool) check {
	c := check{Name: "address", Subject: a.value}
	ips := strings.Join(r.ips, ", ")
	switch {
	case r.err != nil:
		return c.is(failed, "unresolved", "%v", r.err).try(resolveAdvice, a.key)
	case slices.ContainsFunc(r.ips, isRemote):
		return c.ok("others will connect to %s", ips)
	case remotePeers || network.IsWildcard(a.listen) || isRemote(hosts.NameOf(a.listen)):
		return c.is(warning, "loopback", "other machines cannot connect to %s", ips).try("set %s to an address that they can reach", a.key)
	}
	return c.ok("only this machine can connect to %s", ips)
}

// isRemote reports whether host is an IP address outside the loopback interface.
func isRemote(host string) bool {
	ip := net.ParseIP(host)
	return ip != nil && !ip.IsLoopback()
}
