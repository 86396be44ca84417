package security

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/network"
)

// lookupTimeout bounds the DNS queries of one handshake.
const lookupTimeout = 5 * time.Second

// PeerPort secures both ends of the connections between the scheduler's members. They carry
// etcd's Raft, so a caller that passes controls the cluster.
//
// Only the names in SchedulerCN pass. If it is empty, a caller must connect from a host that its
// certificate names, as etcd demands; and if PeerCN names our certificate, it must name the caller's.
type PeerPort struct{ source *source }

// PeerPort reads the files. TLS must be on.
func (t internals) PeerPort(log *slog.Logger) (*PeerPort, error) {
	s, err := newSource(t.TLS, log)
	if err != nil {
		return nil, err
	}
	return &PeerPort{s}, nil
}

// Listener is like TLS.Listener, and admits only members.
func (p *PeerPort) Listener(l net.Listener) net.Listener {
	return p.source.listen(l, func(m *material, caller net.Addr) *tls.Config {
		config := p.source.tls.server(m)
		config.VerifyConnection = func(state tls.ConnectionState) error {
			if err := p.checkName(state); err != nil {
				return err
			}
			if theirs := state.PeerCertificates[0]; len(p.source.tls.SchedulerCN) == 0 && !isFor(theirs, caller) {
				return &notAllowed{theirs, "it is not for the client's address, and security.cert-scheduler-cn is empty"}
			}
			return nil
		}
		return config
	})
}

// Secure makes an unused transport reload the files, and connect only to members.
func (p *PeerPort) Secure(transport *http.Transport) { p.source.secure(transport, p.checkName) }

// checkName rejects a valid certificate whose name is not a member's.
func (p *PeerPort) checkName(state tls.ConnectionState) error {
	t := p.source.tls
	if theirs := state.PeerCertificates[0]; slices.Contains(t.GatewayCN, theirs.Subject.CommonName) {
		return &notAllowed{theirs, "it is a gateway's"}
	}
	key, members := "cert-scheduler-cn", t.SchedulerCN
	if len(members) == 0 && slices.Contains(t.PeerCN, p.source.current().certificate.Leaf.Subject.CommonName) {
		key, members = "cert-peer-cn", t.PeerCN
	}
	return checkListed(state.PeerCertificates[0], key, members)
}

// isFor reports whether a certificate names the host of addr: by its address, by a name that
// resolves to it, or by the name that it resolves to.
func isFor(c *x509.Certificate, addr net.Addr) bool {
	host, _, _ := net.SplitHostPort(addr.String()) // no host matches nothing
	matches := func(name string) bool { return c.VerifyHostname(name) == nil }
	if matches(host) || len(c.DNSNames) == 0 {
		return matches(host)
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	if names, _ := network.Resolver().LookupAddr(ctx, host); slices.ContainsFunc(names, matches) {
		return true
	}
	return slices.ContainsFunc(c.DNSNames, func(name string) bool {
		addrs, _ := network.Resolver().LookupHost(ctx, name)
		return slices.Contains(addrs, host)
	})
}
