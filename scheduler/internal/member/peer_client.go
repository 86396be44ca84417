package member

import (
	"context"
	"net/http"
	"strings"

	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"

	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// openPeerClient prepares the calls to the peer ports of other members. With TLS they accept only a
// member's certificate, because that of a store on the same machine is valid for the same host.
func (m *Member) openPeerClient() error {
	m.peerClient = network.HTTPClient(nil)
	if !m.config.Security.Enabled() {
		return nil
	}

	tls, err := m.config.Security.Internal().PeerPort(m.log)
	if err != nil {
		return err
	}
	tls.Secure(m.peerClient.Transport.(*http.Transport))
	return nil
}

// peerAPI returns a client of the HTTP routes at another member's peer URL.
func (m *Member) peerAPI(url string) *admin.Client {
	return admin.NewClient(strings.TrimSuffix(url, "/"), m.peerClient.Do)
}

// Reaches reports whether another member's peer port responds before ctx ends.
func (m *Member) Reaches(ctx context.Context, peerURL string) bool {
	_, err := m.peerAPI(peerURL).Do(ctx, http.MethodGet, rafthttp.ProbingPrefix, nil, nil)
	if ctx.Err() != nil {
		m.peerClient.CloseIdleConnections() // also ends the dial, which outlives its request
	}
	return err == nil
}
