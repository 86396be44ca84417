package gateway

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/flotillakv/flotilla/gateway/internal/etcdapi"
	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/rpc/linkcheck"
	"github.com/flotillakv/flotilla/internal/rpc/portmux"
	"github.com/flotillakv/flotilla/network"
)

// maxEtcdEndpoints is the number that a report to the scheduler can name.
const maxEtcdEndpoints = linkcheck.MaxTargets

// EtcdEndpoint is a port that serves etcd's v3 API on one keyspace. Only Keyspace and Addr are
// required. The keyspace may be created after the gateway has started.
type EtcdEndpoint struct {
	Keyspace string
	Addr     string

	// Host names this gateway in the list of members if Addr is on all interfaces. The default is
	// the machine's name.
	Host string

	// These are described in EtcdConfig.
	ClientURLs       []string
	ProgressInterval time.Duration
	Limits           EtcdLimits
}

// EtcdLimits are the limits of a request, as described in EtcdConfig. A zero means etcd's default.
type EtcdLimits struct {
	MaxTxnOps       int
	MaxRequestBytes int
}

// EtcdAddr returns the address that serves etcd's API on a keyspace, or "" if there is none.
func (s *Server) EtcdAddr(keyspace string) string {
	for _, e := range s.etcdPorts {
		if e.Keyspace == keyspace {
			return e.Port.Addr().String()
		}
	}
	return s.clusterPorts.addr(keyspace)
}

func (s *Server) listenEtcd(o Options) error {
	if len(o.Etcd) > maxEtcdEndpoints {
		return fmt.Errorf("etcd.listen: a gateway serves at most %d keyspaces", maxEtcdEndpoints)
	}

	bad := complaint.List{Of: "gateway"}
	o.ClusterPorts.Limits.check(&bad)
	for _, e := range o.Etcd {
		e.Limits.check(&bad)
	}
	if err := bad.Err(); err != nil {
		return err
	}

	for _, e := range o.Etcd {
		switch err := keyspace.CheckName(e.Keyspace); {
		case err != nil:
			return fmt.Errorf("etcd.listen: %w", err)
		case s.advertisedEtcd()[e.Keyspace] != "":
			return fmt.Errorf("etcd.listen: keyspace %q is given twice", e.Keyspace)
		case !network.IsAddr(e.Addr):
			return fmt.Errorf("etcd.listen: %q is not host:port", e.Addr)
		}

		port, err := listen(o, "etcd.listen", e.Addr)
		if err != nil {
			return err
		}
		s.etcdPorts = append(s.etcdPorts, e.on(port))
	}
	return nil
}

// on returns the endpoint with its open port.
func (e EtcdEndpoint) on(port *portmux.Mux) etcdapi.Endpoint {
	return etcdapi.Endpoint{
		Keyspace: e.Keyspace, Port: port, Advertised: e.advertised(port.Addr()),
		ClientURLs: e.ClientURLs, ProgressInterval: e.ProgressInterval,
		Limits: etcdapi.Limits{TxnOps: e.Limits.MaxTxnOps, RequestBytes: e.Limits.MaxRequestBytes},
	}
}

// advertised returns the host:port that clients are expected to dial.
func (e EtcdEndpoint) advertised(bound net.Addr) string {
	host, _, _ := net.SplitHostPort(e.Addr)
	_, port, _ := net.SplitHostPort(bound.String())
	if network.IsWildcard(e.Addr) {
		machine, _ := os.Hostname() // it may have none
		host = cmp.Or(e.Host, machine, "localhost")
	}
	return net.JoinHostPort(host, port)
}

// advertisedEtcd returns the configured endpoints by keyspace, for the gateways' lists of members.
func (s *Server) advertisedEtcd() map[string]string {
	addrs := make(map[string]string)
	for _, e := range s.etcdPorts {
		addrs[e.Keyspace] = e.Advertised
	}
	return addrs
}

// advertisedAddr returns the host:port under which the cluster lists the gateway. It prefers an IP address to the machine's
// name, because the name of a container usually cannot be resolved elsewhere.
func (s *Server) advertisedAddr(o Options) string {
	if o.AdvertiseAddr != "" {
		return o.AdvertiseAddr
	}

	host := o.ClusterPorts.Host
	if len(o.Etcd) > 0 {
		host = cmp.Or(o.Etcd[0].Host, host)
	}
	interfaces, _ := net.InterfaceAddrs() // without them, the name serves
	return EtcdEndpoint{Addr: o.Addr, Host: cmp.Or(host, onlyIP(interfaces))}.advertised(s.port.Addr())
}

// onlyIP returns the one address that other machines can reach, or "". IPv4 comes first.
func onlyIP(interfaces []net.Addr) string {
	var v4, v6 []string
	for _, addr := range interfaces {
		switch n, is := addr.(*net.IPNet); {
		case !is || !n.IP.IsGlobalUnicast():
		case n.IP.To4() != nil:
			v4 = append(v4, n.IP.String())
		default:
			v6 = append(v6, n.IP.String())
		}
	}

	switch {
	case len(v4) == 1:
		return v4[0]
	case len(v4) == 0 && len(v6) == 1:
		return v6[0]
	}
	return ""
}

func (s *Server) serveEtcd(ctx context.Context, o Options, m *metrics) {
	s.clusterPorts = newClusterPorts(o, s.advertisedEtcd(), newNeighbours(ctx, s.advertisedAddr(o), o.Schedulers, s.links.admin))
	s.etcd = etcdapi.Start(etcdapi.Options{
		Endpoints: s.etcdPorts, Service: s.service, Catalog: s.service.Catalog(),
		Scheduler: s.scheduler, Admin: s.links.admin, Follow: s.clusterPorts.follow, Sequencers: o.Sequencers,
		Client: o.Client, TLS: o.TLS, Logger: s.log, Registry: m.registry, Idle: idleTimeout, Stall: o.Stall,
		CacheBytes: int(o.Memory / 6), // a sixteenth of gateway.memory-limit
	})

	for _, e := range s.etcdPorts {
		s.log.Info("etcd endpoint started", "keyspace", e.Keyspace, "addr", e.Port.Addr().String())
		s.tasks.Go(func() { s.accept(ctx, e.Port) })
	}
}
