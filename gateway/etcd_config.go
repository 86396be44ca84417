package gateway

import (
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/quantity"
)

const (
	leastProgressInterval = 100 * time.Millisecond
	maxPortOffset         = keyspace.MaxPort - keyspace.FirstEtcdPort
)

// EtcdConfig holds the settings of etcd's API.
type EtcdConfig struct {
	// Listen gives each keyspace the address on which the gateway serves it to etcd clients, such as
	// { k8s = "127.0.0.1:8380" }. A keyspace of flotilla app add needs no entry, because the cluster has its port.
	Listen map[string]string `toml:"listen,inline"`
	// PortOffset is added to the ports that the gateway learns from the cluster. Gateways that share an IP
	// address need different offsets.
	PortOffset int `toml:"port-offset"`
	// ClientURLs replace the gateways' own addresses in the list of members, for clients behind a load
	// balancer or NAT. Each is keyspace=URL. List all URLs of a keyspace on each of its gateways.
	ClientURLs []string `toml:"advertise-client-urls"`
	// ProgressInterval is how often an idle watch is told the current revision, if it has asked for that.
	ProgressInterval quantity.Duration `toml:"watch-progress-notify-interval"`
	// MaxTxnOps is the number of comparisons, and of operations in each branch, that a transaction may have.
	// It can be up to 100,000.
	MaxTxnOps int `toml:"max-txn-ops"`
	// MaxRequestBytes is the size that a write may have. It can be up to 15 MiB, but a single value must
	// stay 1 KiB below 6 MiB.
	MaxRequestBytes quantity.Size `toml:"max-request-bytes"`
}

func defaultEtcdConfig() EtcdConfig {
	return EtcdConfig{
		ProgressInterval: quantity.Duration(10 * time.Minute),
		MaxTxnOps:        clusterconfig.EtcdTxnOps.ByDefault(),
		MaxRequestBytes:  clusterconfig.EtcdRequestBytes.ByDefault(),
	}
}

func (l EtcdLimits) check(bad *complaint.List) {
	const advice = "choose a value that the journal of a keyspace allows, and divide larger writes"

	ops, bytes := clusterconfig.EtcdTxnOps, clusterconfig.EtcdRequestBytes
	if err := ops.Check(l.MaxTxnOps); err != nil && l.MaxTxnOps != 0 {
		bad.Add(ops.Name, "%d is %v: %s", l.MaxTxnOps, err, advice)
	}
	if size := quantity.Size(l.MaxRequestBytes); size != 0 {
		if err := bytes.Check(size); err != nil {
			bad.Add(bytes.Name, "%v is %v: %s", size, err, advice)
		}
	}
}

func (c *Config) clusterPorts() ClusterPortOptions {
	o := ClusterPortOptions{
		Offset: c.Etcd.PortOffset, Host: c.Server.OnlyOnHost,
		ClientURLs: make(map[string][]string), ProgressInterval: time.Duration(c.Etcd.ProgressInterval),
		Limits: EtcdLimits{MaxTxnOps: c.Etcd.MaxTxnOps, MaxRequestBytes: int(c.Etcd.MaxRequestBytes)},
	}
	for _, entry := range c.Etcd.ClientURLs {
		name, address, _ := strings.Cut(entry, "=")
		o.ClientURLs[name] = append(o.ClientURLs[name], address)
	}
	return o
}

func (c *Config) etcdEndpoints() (endpoints []EtcdEndpoint) {
	shared := c.clusterPorts()
	for _, name := range slices.Sorted(maps.Keys(c.Etcd.Listen)) {
		endpoints = append(endpoints, EtcdEndpoint{
			Keyspace: name, Addr: c.Etcd.Listen[name], Host: shared.Host,
			ClientURLs: shared.ClientURLs[name], ProgressInterval: shared.ProgressInterval, Limits: shared.Limits,
		})
	}
	return endpoints
}

func (c *Config) checkEtcd(bad *complaint.List) {
	bad.When(len(c.Etcd.Listen) > maxEtcdEndpoints, "etcd.listen",
		"has more than %d keyspaces: divide them among several gateways", maxEtcdEndpoints)

	bad.When(c.Etcd.PortOffset < 0 || c.Etcd.PortOffset > maxPortOffset, "etcd.port-offset",
		"%d is not between 0 and %d", c.Etcd.PortOffset, maxPortOffset)

	taken := map[string]bool{c.Server.Addr: true}
	for _, e := range c.etcdEndpoints() {
		if err := keyspace.CheckName(e.Keyspace); err != nil {
			bad.Add("etcd.listen", "%v", err)
		}
		c.checkAddr(bad, "etcd.listen", e.Addr)
		bad.When(taken[e.Addr] && !strings.HasSuffix(e.Addr, ":0"), "etcd.listen",
			"%s is used twice: give keyspace %q a port of its own", e.Addr, e.Keyspace)
		taken[e.Addr] = true
	}

	for _, entry := range c.Etcd.ClientURLs {
		if name, address, _ := strings.Cut(entry, "="); keyspace.CheckName(name) != nil || !isClientURL(address) {
			bad.Add("etcd.advertise-client-urls", "%q is not keyspace=URL, such as k8s=https://example.com:8380", entry)
		}
	}

	c.clusterPorts().Limits.check(bad)

	interval := time.Duration(c.Etcd.ProgressInterval)
	bad.When(interval != 0 && interval < leastProgressInterval, "etcd.watch-progress-notify-interval",
		"%v is less than %v", interval, leastProgressInterval)
}

func isClientURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Hostname() != "" && u.Port() != "" && (text == "http://"+u.Host || text == "https://"+u.Host)
}
