package gateway

import (
	"context"
	"crypto/x509/pkix"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/internal/rpc/peerlink"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/rig"
)

// A link to a store's sequencers skips all permissions.
func TestOnlyGatewaysGetALinkToTheSequencers(t *testing.T) {
	t.Parallel()
	c := startSecuredCluster(t)
	open := func(user string, names caller.Identity) *peerlink.Link {
		files := c.Certs.Config(user)
		credentials, err := files.Credentials(nil)
		require.NoError(t, err)
		conn, err := sequencerpb.Dial(c.ctx, c.Addr(rig.StorePort, 0), grpc.WithTransportCredentials(credentials), caller.Forward(names))
		require.NoError(t, err)

		link := peerlink.New(t.Context())
		go func() { _ = link.Run(conn, 1<<10, func([]byte) error { link.Close(errAnswered); return nil }) }()
		return link
	}
	endOf := func(link *peerlink.Link) error {
		wait.Until(t, "the link has ended", func() bool { return link.Context().Err() != nil })
		return context.Cause(link.Context())
	}
	subscribe := func(user string, names caller.Identity) error {
		link := open(user, names)
		link.Send(&sequencerpb.Request{Kind: &sequencerpb.Request_Subscribe{}})
		return endOf(link)
	}

	c.Issue("second", pkix.Name{CommonName: "gateway"}, rig.CertificateLife)
	admin := caller.Named("admin")
	assert.Equal(t, errAnswered, subscribe("second", admin))
	for _, user := range []string{"shop", "admin", "store"} {
		assert.ErrorContains(t, subscribe(user, caller.Identity{}), "only a gateway")
		assert.ErrorContains(t, subscribe(user, admin), "cert-gateway-cn")
	}

	idle := open("second", admin)
	c.change(t, c.access.Revoke, c.BySerial("second"))
	assert.ErrorContains(t, endOf(idle), "is revoked")
	assert.ErrorContains(t, subscribe("second", admin), "is revoked")
}

var errAnswered = errors.New("the store has answered")
