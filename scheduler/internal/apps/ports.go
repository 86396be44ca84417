package apps

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// firstEphemeralPort is where systems begin to choose for a listener on port 0. Such a port changes
// at every start.
const firstEphemeralPort = 32768

// WithReported returns the catalog's ports together with those that gateways have from their own
// configuration. Recording these opens no port, but puts them into backups.
func WithReported(c *keyspace.Catalog, gateways []admin.Gateway) keyspace.EtcdPorts {
	ports := c.EtcdPorts()
	shared, _ := reported(gateways)
	adopt(ports, shared, func(name string) bool { return isEtcd(c.Named(name)) })
	return ports
}

func isEtcd(k *keyspace.Keyspace) bool { return k != nil && k.Etcd() }

// reported returns the ports in the gateways' configurations. A private one is on the loopback
// interface of a gateway that listens elsewhere, so a restore must not open it at that gateway's address.
func reported(gateways []admin.Gateway) (shared, private []admin.EtcdPort) {
	for _, g := range gateways {
		isLocal := hosts.IsLoopback(g.Address)
		for _, name := range slices.Sorted(maps.Keys(g.Etcd)) {
			number, isLoopback := portOf(g.Etcd[name]), hosts.IsLoopback(g.Etcd[name])
			p := admin.EtcdPort{Keyspace: name, Port: number - g.EtcdPortOffset}

			switch _, fromCluster := g.ClusterPorts[name]; {
			case fromCluster || number >= firstEphemeralPort || p.Port < 1 || p.Port > keyspace.MaxPort:
			case isLoopback && !isLocal:
				private = append(private, p)
			default:
				shared = append(shared, p)
			}
		}
	}
	return shared, private
}

// portOf takes an address that was checked when its gateway reported it.
func portOf(addr string) int {
	_, digits, _ := net.SplitHostPort(addr)
	port, _ := strconv.Atoi(digits)
	return port
}

// adopt records the configured ports of the keyspaces that exist. It follows an edit of the
// configurations, but never changes a port that a command has opened or closed.
func adopt(ports keyspace.EtcdPorts, configured []admin.EtcdPort, exists func(name string) bool) {
	isSettled := func(p keyspace.EtcdPort) bool {
		return p.State == keyspace.PortOpen || p.State == keyspace.PortClosed ||
			p.State == keyspace.PortConfigured && slices.Contains(configured, admin.EtcdPort{Keyspace: p.Keyspace, Port: p.Number})
	}

	for _, p := range configured {
		switch {
		case isSettled(ports[p.Port]) || !exists(p.Keyspace):
		case isSettled(ports.Of(p.Keyspace)): // gateways serve the keyspace on different ports
			ports.Retire(p.Port)
		default:
			ports.Set(keyspace.EtcdPort{Number: p.Port, State: keyspace.PortConfigured, Keyspace: p.Keyspace})
		}
	}
}

// OpenPort implements admin.Client.OpenEtcdPort, and returns the port.
func OpenPort(c *keyspace.Catalog, servers Servers, req admin.EtcdPortRequest) (int, error) {
	switch k := c.Named(req.Keyspace); {
	case k == nil:
		return 0, errcode.New(errcode.NotFound, fmt.Sprintf("keyspace %.80q: not found", req.Keyspace))
	case !k.Etcd():
		return 0, notMet("keyspace %s is not for etcd's API, and needs no port", k.Name)
	case k.Dropped():
		return 0, notMet("keyspace %s is dropped: undo that with flotilla keyspace enable", k.Name)
	}

	ports, number, err := choose(c, servers, req)
	if err != nil {
		return 0, err
	}
	ports.Set(keyspace.EtcdPort{Number: number, State: keyspace.PortOpen, Keyspace: req.Keyspace})
	c.SetEtcdPorts(ports)
	return number, nil
}

// PreparePort implements admin.Client.PrepareEtcdPort, and returns the port.
func PreparePort(c *keyspace.Catalog, servers Servers, req admin.EtcdPortRequest) (int, error) {
	if err := keyspace.CheckName(req.Keyspace); err != nil {
		return 0, invalid("%v", err)
	}
	if c.Named(req.Keyspace) != nil {
		return 0, notMet("keyspace %s already exists", req.Keyspace)
	}

	ports := c.EtcdPorts()
	if old := ports.Of(req.Keyspace); old.Number != 0 {
		ports.Retire(old.Number)
		c.SetEtcdPorts(ports)
	}
	_, number, err := choose(c, servers, req)
	return number, err
}

// choose returns all ports that are known to be used, and the one for the request.
func choose(c *keyspace.Catalog, servers Servers, req admin.EtcdPortRequest) (keyspace.EtcdPorts, int, error) {
	isBad := func(p admin.EtcdPort) bool { return p.Port < 1 || p.Port > keyspace.MaxPort }
	if req.Port < 0 || req.Port > keyspace.MaxPort || slices.ContainsFunc(req.Configured, isBad) {
		return nil, 0, invalid("a port must be between 1 and %d", keyspace.MaxPort)
	}

	ports := c.EtcdPorts()
	shared, private := reported(servers.Gateways)
	shared = append(shared, req.Configured...)
	adopt(ports, shared, func(name string) bool { return name == req.Keyspace || isEtcd(c.Named(name)) })
	for _, p := range slices.Concat(shared, private) {
		if ports[p.Port].Number == 0 {
			ports.Retire(p.Port)
		}
	}

	var ofGateways []int
	for _, g := range servers.Gateways {
		number := portOf(g.Address)
		ofGateways = append(ofGateways, number-g.EtcdPortOffset)
	}

	collisions := servers.collisions()
	next := ports.Next(slices.AppendSeq(ofGateways, maps.Keys(collisions))...)

	switch own, other := ports.Of(req.Keyspace), collisions[req.Port]; {
	case own.Number != 0 && (req.Port == 0 || req.Port == own.Number):
		return ports, own.Number, nil
	case own.Number != 0 && own.State != keyspace.PortClosed:
		return nil, 0, notMet("keyspace %s has port %d: to change that, remove its applications first", req.Keyspace, own.Number)
	case req.Port == 0 && next == 0:
		return nil, 0, notMet("the cluster has no port left to choose: name one with --etcd-port")
	case req.Port == 0:
		return ports, next, nil
	case other.Role != "":
		return nil, 0, notMet("port %d belongs to the %s on %s, which could not start again if a gateway took it: choose another; "+
			"a program that insists on this port needs a TCP proxy, as docs/run/etcd.md describes", req.Port, other.Role, other.Host)
	case ports[req.Port].Number != 0 || slices.Contains(ofGateways, req.Port):
		return nil, 0, notMet("port %d is or was in use, and is not handed out again: choose another", req.Port)
	}
	return ports, req.Port, nil
}

func invalid(format string, args ...any) error {
	return errcode.New(errcode.InvalidRequest, fmt.Sprintf(format, args...))
}

func notMet(format string, args ...any) error {
	return errcode.New(errcode.FailedPrecondition, fmt.Sprintf(format, args...))
}
