package gateway

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"io"
	"net"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/rpc/peerlink"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/rig"
)

func TestOnlyGatewaysGetALinkToTheSequencer(t *testing.T) {
	t.Parallel()
	c := startSecuredCluster(t)
	createEtcdKeyspace(t, c.As("admin"), "k8s")
	addr := c.startGateway(t, "gateway", withEtcd("k8s"))
	dial := func(user string) (io.ReadWriteCloser, error) {
		return peerlink.Dial(c.ctx, c.As(user).HTTP().Transport, "https://"+addr)
	}

	c.Issue("second", pkix.Name{CommonName: "gateway"}, rig.CertificateLife)
	var conn io.ReadWriteCloser
	wait.NoError(t, "a gateway gets a link", func() (err error) {
		conn, err = dial("second")
		return err
	})
	link := peerlink.New(t.Context())
	go func() { _ = link.Run(conn, 1, func([]byte) error { return nil }) }()

	for _, user := range []string{"shop", "admin"} {
		assert.ErrorContains(t, errorOnly(dial(user)), "cert-gateway-cn")
	}

	c.change(t, c.access.Revoke, c.BySerial("second"))
	wait.Until(t, "the link has ended", func() bool { return link.Context().Err() != nil })
	assert.ErrorContains(t, errorOnly(dial("second")), "is revoked")
}

func TestGatewayChecksTheCertificateOfItsSequencer(t *testing.T) {
	t.Parallel()
	c, foreign := startSecuredCluster(t), rig.Start(t, rig.Options{TLS: true})

	for name, folder := range map[string]string{
		"valid":           filepath.Join(string(c.Certs), "gateway"),
		"other-role":      filepath.Join(string(c.Certs), "store"),
		"other-authority": filepath.Join(string(foreign.Certs), "gateway"),
	} {
		files := authority.Files(folder)
		config, err := files.HTTPClientConfig()
		require.NoError(t, err)
		port, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		t.Cleanup(func() { _ = port.Close() })

		// Whichever becomes the sequencer, the other dials that port.
		createEtcdKeyspace(t, c.As("admin"), name)
		for range 2 {
			c.startGateway(t, "gateway", withEtcd(name), func(o *gateway.Options) { o.AdvertiseAddr = port.Addr().String() })
		}

		deadline, _ := c.ctx.Deadline()
		require.NoError(t, port.(*net.TCPListener).SetDeadline(deadline))
		conn, err := port.Accept()
		require.NoError(t, err)
		err = tls.Server(conn, config).HandshakeContext(c.ctx)
		assert.Equal(t, name == "valid", err == nil, "%s: %v", name, err)
		_ = conn.Close()
	}
}
