package etcdapi

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/rpc/peerlink"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
)

// leaveTimeout is how long a gateway that stops waits for others to take over its keyspaces.
const leaveTimeout = 2 * time.Second

var errNoGateway = errors.New("the certificate is not in the schedulers' security.cert-gateway-cn")

func (s *Server) newPeers() *etcdstore.Peers {
	admit := func(keyspace string, requestBytes int) etcdstore.Admission {
		if c := s.o.Service.BeginForwarded(keyspace, int64(requestBytes)); c != nil {
			return c
		}
		return nil
	}
	return etcdstore.NewPeers(etcdstore.PeerOptions{Addr: s.o.PeerAddr, Dial: s.dialPeer, Admit: admit})
}

// ServePeer serves the link that another gateway has requested on this gateway's own port.
func (s *Server) ServePeer(w http.ResponseWriter, r *http.Request) {
	who := caller.Identify(guard.HTTPCertificate(r))
	if err := s.checkPeer(who); err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}

	// Without TLS, the link counts toward the clients of this port, but it serves all applications.
	s.o.Service.Connections().Keep(r.Context())
	if conn, err := peerlink.Accept(w); err == nil { // otherwise the other gateway has gone
		s.peers.Serve(s.ctx, &peerConn{conn, s, who})
	}
}

func (s *Server) dialPeer(ctx context.Context, addr string) (io.ReadWriteCloser, error) {
	config, err := s.o.TLS.HTTPClientConfig()
	if err != nil {
		return nil, err
	}

	c, url := &peerConn{server: s}, "http://"+addr
	if config != nil {
		// The role takes the place of the host name. All gateways are trusted alike, and the certificate
		// of one behind a load balancer need not name its own address.
		url, config.InsecureSkipVerify = "https://"+addr, true
		config.VerifyConnection = func(state tls.ConnectionState) (err error) {
			if c.who, err = verifyChain(state.PeerCertificates, config.RootCAs); err != nil {
				return err
			}
			return s.checkPeer(c.who)
		}
	}

	web := network.HTTPClient(config)
	defer web.CloseIdleConnections()
	if c.ReadWriteCloser, err = peerlink.Dial(ctx, web.Transport, url); err != nil {
		return nil, err
	}
	return c, nil
}

// verifyChain returns the holder of a server's certificate. Package tls rejects an empty chain.
func verifyChain(chain []*x509.Certificate, authorities *x509.CertPool) (caller.Identity, error) {
	o := x509.VerifyOptions{Roots: authorities, Intermediates: x509.NewCertPool()}
	for _, c := range chain[1:] {
		o.Intermediates.AddCert(c)
	}

	if _, err := chain[0].Verify(o); err != nil {
		return caller.Identity{}, err
	}
	return caller.Identify(chain[0]), nil
}

// checkPeer returns nil for a gateway. Without TLS, nobody has an identity, or needs a permission.
func (s *Server) checkPeer(who caller.Identity) error {
	switch c := s.published.Load(); {
	case c == nil || len(s.endpoints()) == 0:
		return errors.New("the gateway does not serve etcd's API")
	case !s.o.TLS.Enabled():
		return nil
	case c.Roles == nil || !who.IsGateway(&security.TLS{GatewayCN: c.Roles.Gateways}):
		return errNoGateway
	default:
		return who.CheckIn(c)
	}
}

// peerConn checks the other gateway again at each read, because a link may outlast a revocation.
type peerConn struct {
	io.ReadWriteCloser
	server *Server
	who    caller.Identity
}

func (c *peerConn) Read(p []byte) (int, error) {
	if err := c.server.checkPeer(c.who); err != nil {
		return 0, err
	}
	return c.ReadWriteCloser.Read(p)
}
