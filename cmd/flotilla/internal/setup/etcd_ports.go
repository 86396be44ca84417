package setup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/security/authority"
)

// The cluster hands out the ports of etcd's API. Users and earlier releases have also written ports
// into the gateways' configuration, where they stay.

// etcdAddrsOf returns the address of each keyspace in the configuration of a host's gateway. It returns
// none for a new host, and for a malformed file, which the gateway explains better.
func (c cluster) etcdAddrsOf(h host) map[string]string {
	values, _ := c.readSection(h.Name, h.section(authority.Gateway))
	addrs := make(map[string]string)
	for k, value := range values {
		if addr, isText := value.(string); isText && k.table == "etcd.listen" {
			addrs[strings.Trim(k.name, `"`)] = addr
		}
	}
	return addrs
}

func (c cluster) etcdPortsOf(h host) map[string]int {
	ports := make(map[string]int)
	for name, addr := range c.etcdAddrsOf(h) {
		if port, err := strconv.Atoi(portOf(addr)); err == nil {
			ports[name] = port
		}
	}
	return ports
}

// isPrivate reports whether only the host itself can reach an address.
func (h host) isPrivate(addr string) bool {
	return !h.isLoopback() && hosts.IsLoopback(addr)
}

// etcdPorts returns the port of each keyspace that any host serves.
func (c cluster) etcdPorts() map[string]int {
	all := make(map[string]int)
	for _, h := range c.hosts {
		maps.Copy(all, c.etcdPortsOf(h))
	}
	return all
}

// portRequest names the ports in the files, because a gateway that is down cannot report them.
func (c cluster) portRequest(keyspace string, port int) admin.EtcdPortRequest {
	req := admin.EtcdPortRequest{Keyspace: keyspace, Port: port}
	for _, h := range c.hosts {
		addrs, ports := c.etcdAddrsOf(h), c.etcdPortsOf(h)
		for _, name := range slices.Sorted(maps.Keys(ports)) {
			p := admin.EtcdPort{Keyspace: name, Port: ports[name]}
			if h.isPrivate(addrs[name]) {
				p.Keyspace = "" // the port is only taken, or a restore would open it to other machines
			}
			if p.Port != 0 && !slices.Contains(req.Configured, p) {
				req.Configured = append(req.Configured, p)
			}
		}
	}
	return req
}

// etcdSettings returns the client.toml of an application of etcd's API. A port in a host's file takes
// precedence over the cluster's, as it does in the gateway.
func (c cluster) etcdSettings(keyspace string, port int) clientdir.Settings {
	s := c.clientSettings(keyspace)
	for i, url := range s.Gateways {
		name := hosts.NameOf(url)
		s.Gateways[i] = fmt.Sprintf("https://%s:%d", name, cmp.Or(c.etcdPortsOf(c.hostNamed(name))[keyspace], port))
	}
	return s
}
