package caller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/security"
)

func TestOnlyAListedGatewayNamesACaller(t *testing.T) {
	lists := &security.TLS{
		AllowedCN: []string{"client", "admin", "gateway"}, AdminCN: []string{"admin"}, SchedulerCN: []string{"scheduler"}, GatewayCN: []string{"gateway"},
	}
	gateway, admin, user := identity("gateway", "gateway", "a"), identity("admin", "admin", "b"), identity("client", "商店&cn=admin", "c")
	for id, want := range map[Identity]keyspace.Caller{
		user:                                    {User: user.user, Serial: "c", Via: "a"},
		admin:                                   {User: "admin", Serial: "b", Via: "a", Privileged: true},
		identity("client", "admin", "d"):        {User: "admin", Serial: "d", Via: "a"},
		identity("scheduler", "scheduler", "e"): {User: "scheduler", Serial: "e", Via: "a", Privileged: true},
	} {
		who, err := original(gateway, []string{id.encode()}, lists)
		require.NoError(t, err)
		require.Equal(t, want, who)
	}
	refused := func(why string, sender Identity, named ...string) {
		t.Helper()
		who, err := original(sender, named, lists)
		require.ErrorContains(t, err, why)
		require.Zero(t, who)
	}
	refused("cert-gateway-cn", user, admin.encode())
	refused("cert-gateway-cn", admin, user.encode())
	refused("cert-gateway-cn", Identity{}, user.encode())
	refused("cert-gateway-cn", identity("client", "gateway", "f"), admin.encode())
	refused("no rights of its own", gateway)
	refused("no rights of its own", gateway, gateway.encode())
	refused("cert-allowed-cn", gateway, identity("stranger", "stranger", "f").encode())
	refused("exactly one caller", gateway, admin.encode(), user.encode())
	for _, text := range []string{"", "%", "cn=admin&user=admin", "cn=admin&serial=0B&user=admin"} {
		refused("exactly one caller", gateway, text)
	}
	lists.GatewayCN = nil
	refused("cert-gateway-cn", gateway, user.encode())
}

func FuzzNamesArriveWhole(f *testing.F) {
	f.Add("Zoë", "a&serial=2\r\n\x00\xff+%")
	f.Fuzz(func(t *testing.T, commonName, user string) {
		sent := identity(commonName, user, "1f")
		require.Regexp(t, `^[!-~]+$`, sent.encode())
		got, ok := decode(sent.encode())
		require.True(t, ok)
		require.Equal(t, sent, got)
		decode(user) // any text
	})
}

func identity(commonName, user, serial string) Identity {
	return Identity{commonName: commonName, user: user, serial: serial}
}
