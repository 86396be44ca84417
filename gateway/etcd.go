package gateway

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/flotillakv/flotilla/gateway/internal/etcdapi"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/rpc/linkcheck"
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
}

// EtcdAddr returns the address that serves etcd's API on a keyspace, or "" if there is none.
func (s *Server) EtcdAddr(keyspace string) string {
	for _, e := range s.etcdPorts {
		if e.Keyspace == keyspace {
			return e.Port.Addr().String()
		}
	}
	return ""
}

func (s *Server) listenEtcd(o Options, m *metrics) error {
	if len(o.Etcd) > maxEtcdEndpoints {
		return fmt.Errorf("etcd.listen: a gateway serves at most %d keyspaces", maxEtcdEndpoints)
	}

	for _, e := range o.Etcd {
		switch err := keyspace.CheckName(e.Keyspace); {
		case err != nil:
			return fmt.Errorf("etcd.listen: %w", err)
		case s.EtcdAddr(e.Keyspace) != "":
			return fmt.Errorf("etcd.listen: keyspace %q is given twice", e.Keyspace)
		case !network.IsAddr(e.Addr):
			return fmt.Errorf("etcd.listen: %q is not host:port", e.Addr)
		}

		port, err := listen(o, m, "etcd.listen", e.Addr)
		if err != nil {
			return err
		}
		s.etcdPorts = append(s.etcdPorts, etcdapi.Endpoint{
			Keyspace: e.Keyspace, Port: port, Advertised: e.advertised(port.Addr()),
			ClientURLs: e.ClientURLs, ProgressInterval: e.ProgressInterval,
		})
	}
	return nil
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

// advertisedEtcd returns the endpoints by keyspace, for the other gateways' lists of members.
func (s *Server) advertisedEtcd() map[string]string {
	addrs := make(map[string]string)
	for _, e := range s.etcdPorts {
		addrs[e.Keyspace] = e.Advertised
	}
	return addrs
}

func (s *Server) serveEtcd(ctx context.Context, o Options, m *metrics) {
	own := EtcdEndpoint{Addr: o.Addr}
	if len(o.Etcd) > 0 {
		own.Host = o.Etcd[0].Host
	}

	s.etcd = etcdapi.Start(etcdapi.Options{
		PeerAddr: cmp.Or(o.AdvertiseAddr, own.advertised(s.port.Addr())), PeerTransport: s.links.web.Transport,
		Endpoints: s.etcdPorts, Service: s.service, Catalog: s.service.Catalog(),
		Scheduler: s.scheduler, Admin: s.links.admin,
		Client: o.Client, TLS: o.TLS, Logger: s.log, Registry: m.registry, Idle: idleTimeout, Stall: o.Stall,
		CacheBytes: s.service.ResponseMemory() / 2, // a sixteenth of gateway.memory-limit
	})

	for _, e := range s.etcdPorts {
		s.log.Info("etcd endpoint started", "keyspace", e.Keyspace, "addr", e.Port.Addr().String())
		s.tasks.Go(func() { s.accept(ctx, e.Port) })
	}
}
