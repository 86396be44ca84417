package roles

import (
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	identity "github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/kv/client"
)

// naming returns the option with which a gateway names the holder of a certificate.
func (c *shared) naming(user string) grpc.DialOption {
	certificate, err := c.certs.Certificate(user)
	require.NoError(c.t, err)
	return identity.Forward(identity.Identify(certificate))
}

func (c *shared) aForwardedNameOpensNoMethod(t *testing.T) {
	rows := readTable(t)
	for _, user := range []string{"admin", "store", "scheduler"} {
		try := func(port, addr string, methods []string) {
			conn := c.as("gateway").dial(t, addr, c.naming(user))
			for _, method := range methods {
				if !rows.find(t, port, path.Base(method)).allows["gateway"] {
					got, err := call(t.Context(), conn, method)
					assert.Equal(t, denied, got, "%s for %s: %v", method, user, err)
				}
			}
		}
		try("store", c.addr(storePort, 0), c.stores[0].Methods())
		try("scheduler", c.addr(memberPort, 0), c.members[0].Methods())
	}
}

func (c *shared) everyMethodChecksAForwardedName(t *testing.T) {
	const unnamed = "no rights of its own"
	rows, addr := readTable(t), c.addr(storePort, 0)
	for why, conn := range map[string]*grpc.ClientConn{
		unnamed:           c.as("gateway").dial(t, addr),
		"is revoked":      c.as("gateway").dial(t, addr, c.naming("revoked")),
		"cert-gateway-cn": c.as("reader").dial(t, addr, c.naming("admin")),
	} {
		for _, method := range c.stores[0].Methods() {
			if rows.find(t, "store", path.Base(method)).allows["gateway"] {
				_, answer := exchange(t.Context(), conn, method, new(emptypb.Empty))
				open := why == unnamed && strings.HasPrefix(method, "/grpc.")
				assert.Equal(t, !open, strings.Contains(answer, why), "%s: %q", method, answer)
			}
		}
	}
}

func (c *shared) aGatewayHasItsCallersRights(t *testing.T) {
	files := c.certs.Config("gateway")
	for user, want := range map[string]error{"writer": nil, "alice": nil, "reader": client.ErrPermissionDenied, "revoked": client.ErrPermissionDenied} {
		kv, err := client.Dial(c.context(), c.endpoints(), &files, client.Options{Keyspace: "a", DialOptions: []grpc.DialOption{c.naming(user)}})
		require.NoError(t, err)
		assert.ErrorIs(t, put(c.context(), kv, "forwarded"), want, user)
		kv.Close()
	}
	a, _, err := c.access.Show(c.context())
	require.NoError(t, err)
	require.NotContains(t, a.LockedOut, "gateway")
}
