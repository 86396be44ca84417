package serve

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/cmd/flotilla/serverconfig"
	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/server"
)

const lookupTimeout = 5 * time.Second

// otherHost means that the configuration is for another machine, or that this machine's address
// has not come yet. A server cannot tell these apart.
type otherHost struct{ error }

func (e *otherHost) Unwrap() error { return e.error }

// checkHost rejects a configuration that is for another machine. A server that listens on all
// interfaces would otherwise start, and advertise that machine's name.
func checkHost(target roleConfig, places config.Places) config.Errors {
	c, combined := target.(*serverconfig.Config)
	if !combined {
		return checkSectionHost(target, "", places)
	}

	sections := c.Sections()
	for _, name := range slices.Sorted(maps.Keys(sections)) {
		if wrong := checkSectionHost(sections[name], name+".", places); wrong != nil {
			return wrong // the other sections would say the same
		}
	}
	return nil
}

func checkSectionHost(target roleConfig, prefix string, places config.Places) config.Errors {
	key, host := prefix+"server.only-on-host", ""
	switch c := target.(type) {
	case *node.Config:
		host = c.Server.OnlyOnHost
	case *gateway.Config:
		host = c.Server.OnlyOnHost
	case *server.Config:
		key, host = prefix+"only-on-host", c.OnlyOnHost
	}
	if host == "" || !isOtherMachine(host) {
		return nil
	}

	what := fmt.Sprintf("%s: this file is for the host %s, whose address this machine does not have: "+
		"wait for the address, copy this machine's own folder here, or delete the key if the machine is behind NAT", key, host)
	return config.Errors{&otherHost{&config.Error{Where: places[key], Key: key, What: what}}}
}

// isOtherMachine is false for a name that does not resolve, because an outage of DNS must not keep
// a server down.
func isOtherMachine(host string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()

	addresses, err := net.DefaultResolver.LookupIP(ctx, "ip", host)
	return err == nil && !slices.ContainsFunc(addresses, canListenOn)
}

// canListenOn tries the address, because the systemd units do not allow listing the interfaces.
func canListenOn(ip net.IP) bool {
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: ip})
	if err != nil {
		return false
	}
	socket.Close()
	return true
}
