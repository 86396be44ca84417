package hosts

import (
	"net"
	"net/url"
	"strconv"
)

// ListenersRoute is where the leading scheduler lists the Listeners of its cluster.
const ListenersRoute = "/pd/api/v1/flotilla/listeners"

// Listener is a port of a scheduler or a store. A gateway on the same host must leave that port
// alone even while it is free, or the server could not start again.
type Listener struct {
	Role string `json:"role"`
	Host string `json:"host"`
	Port int    `json:"port"`
}

// Listeners is a list in no order.
type Listeners []Listener

// Add adds a server's addresses, each as a URL or as host:port. It skips those without a port.
func (l *Listeners) Add(role string, addresses ...string) {
	for _, address := range addresses {
		if u, err := url.Parse(address); err == nil && u.Host != "" {
			address = u.Host
		}
		_, digits, _ := net.SplitHostPort(address)
		if port, err := strconv.Atoi(digits); err == nil {
			*l = append(*l, Listener{role, NameOf(address), port})
		}
	}
}

// On returns the listeners of the host in an address.
func (l Listeners) On(address string) Listeners {
	host := NameOf(address)
	return filter(l, func(x Listener) bool { return x.Host == host || isLocalhost(x.Host) && isLocalhost(host) })
}

func isLocalhost(host string) bool { return host == "localhost" || host == "127.0.0.1" }
