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
	"github.com/flotillakv/flotilla/tests/rig"
)

// naming returns the option with which a gateway names the holder of a certificate.
func (c *shared) naming(user string) grpc.DialOption {
	certificate, err := c.Certs.Certificate(user)
	require.NoError(c.t, err)
	return identity.Forward(identity.Identify(certificate))
}

func (c *shared) aForwardedNameOpensNoMethod(t *testing.T) {
	rows := readTable(t)
	for _, user := range []string{"admin", "store", "scheduler"} {
		try := func(port, addr string, methods []string) {
			conn := c.As("gateway").Dial(addr, c.naming(user))
			for _, method := range methods {
				if !rows.find(t, port, path.Base(method)).allows["gateway"] {
					got, err := call(t.Context(), conn, method)
					assert.Equal(t, denied, got, "%s for %s: %v", method, user, err)
				}
			}
		}
		try("store", c.Addr(rig.StorePort, 0), c.Stores[0].Methods())
		try("scheduler", c.Addr(rig.SchedulerPort, 0), c.Schedulers[0].Methods())
	}
}

func (c *shared) everyMethodChecksAForwardedName(t *testing.T) {
	const unnamed = "no rights of its own"
	rows, addr := readTable(t), c.Addr(rig.StorePort, 0)
	for why, conn := range map[string]*grpc.ClientConn{
		unnamed:           c.As("gateway").Dial(addr),
		"is revoked":      c.As("gateway").Dial(addr, c.naming("revoked")),
		"cert-gateway-cn": c.As("reader").Dial(addr, c.naming("admin")),
	} {
		for _, method := range c.Stores[0].Methods() {
			if rows.find(t, "store", path.Base(method)).allows["gateway"] {
				_, answer := exchange(t.Context(), conn, method, new(emptypb.Empty))
				open := why == unnamed && strings.HasPrefix(method, "/grpc.")
				assert.Equal(t, !open, strings.Contains(answer, why), "%s: %q", method, answer)
			}
		}
	}
}

func (c *shared) aGatewayHasItsCallersRights(t *testing.T) {
	files := c.Certs.Config("gateway")
	for user, want := range map[string]error{"writer": nil, "alice": nil, "reader": client.ErrPermissionDenied, "revoked": client.ErrPermissionDenied} {
		kv, err := client.Dial(c.context(), c.Endpoints(), &files, client.Options{Keyspace: "a", DialOptions: []grpc.DialOption{c.naming(user)}})
		require.NoError(t, err)
		assert.ErrorIs(t, put(c.context(), kv, "forwarded"), want, user)
		kv.Close()
	}
	a, _, err := c.access.Show(c.context())
	require.NoError(t, err)
	require.NotContains(t, a.LockedOut, "gateway")
}
