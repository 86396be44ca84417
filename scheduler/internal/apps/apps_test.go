package apps

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// catalogWith returns a catalog with applications of etcd's API that have no ports yet.
func catalogWith(names ...string) *keyspace.Catalog {
	c := &keyspace.Catalog{Keyspaces: []keyspace.Keyspace{{Name: keyspace.DefaultName, State: keyspace.Enabled}}}
	for _, name := range names {
		create(c, name)
	}
	return c
}

func create(c *keyspace.Catalog, name string) {
	c.LastID++
	c.Keyspaces = append(c.Keyspaces, keyspace.Keyspace{
		ID: c.LastID, Name: name, State: keyspace.Enabled,
		Config: map[string]string{keyspace.ConfigAPI: keyspace.APIEtcd}, Grants: keyspace.Grants{name: keyspace.Write},
	})
}

func open(t *testing.T, c *keyspace.Catalog, name string, gateways ...admin.Gateway) int {
	t.Helper()
	port, err := OpenPort(c, Servers{Gateways: gateways}, admin.EtcdPortRequest{Keyspace: name})
	require.NoError(t, err)
	return port
}

func remove(c *keyspace.Catalog, name string, drop ...string) error {
	_, err := Remove(c, admin.RemoveAppRequest{Name: name, Drop: drop}, time.Unix(1, 0))
	return err
}

func TestPortsAreNotReused(t *testing.T) {
	c := catalogWith("a", "b", "c")
	require.Equal(t, 8380, open(t, c, "a"))
	require.NoError(t, remove(c, "a"))
	require.Empty(t, c.OpenEtcdPorts())
	require.Equal(t, 8381, open(t, c, "b"))
	require.Equal(t, 8380, open(t, c, "a"), "kept data keeps its port")

	c.Named("b").State = keyspace.Tombstone
	_, err := PreparePort(c, Servers{}, admin.EtcdPortRequest{Keyspace: "b"})
	require.NoError(t, err)
	create(c, "b")
	require.Equal(t, map[string]int{"a": 8380}, c.OpenEtcdPorts())
	require.Equal(t, 8382, open(t, c, "b"))

	for port, want := range map[int]string{8380: "is or was in use", 8381: "is or was in use", 1 << 16: "between 1 and"} {
		_, err = OpenPort(c, Servers{}, admin.EtcdPortRequest{Keyspace: "c", Port: port})
		require.ErrorContains(t, err, want)
	}
	_, err = OpenPort(c, Servers{}, admin.EtcdPortRequest{Keyspace: "a", Port: 9000})
	require.ErrorContains(t, err, "has port 8380")
}

func TestPortsOfServersAreNotHandedOut(t *testing.T) {
	var shared, apart hosts.Listeners
	shared.Add("scheduler", "https://a:2379", "https://a:2380", "a:2381")
	shared.Add("store", "a:8380", "")
	apart.Add("scheduler", "https://scheduler-0:2379")
	apart.Add("store", "store-0:20160")

	for name, c := range map[string]struct {
		servers     Servers
		asked, want int // want is 0 if the port is rejected
	}{
		"a gateway on the host":    {Servers{[]admin.Gateway{{Address: "A:8379"}}, shared}, 2379, 0},
		"with an offset":           {Servers{[]admin.Gateway{{Address: "a:8389", EtcdPortOffset: 10}}, shared}, 2371, 0},
		"no gateway yet":           {Servers{nil, shared}, 2380, 0},
		"a port that is not named": {Servers{nil, shared}, 0, 8381},
		"gateways on other hosts":  {Servers{[]admin.Gateway{{Address: "b:8379"}}, shared}, 2379, 2379},
		"a pod for each server":    {Servers{nil, apart}, 2379, 2379},
	} {
		port, err := OpenPort(catalogWith("kube"), c.servers, admin.EtcdPortRequest{Keyspace: "kube", Port: c.asked})
		require.Equal(t, c.want, port, name)
		if c.want == 0 {
			require.ErrorContains(t, err, "belongs to the scheduler on a", name)
		}
	}
}

func TestConfiguredPortsAreRecordedButNotOpened(t *testing.T) {
	c := catalogWith("old", "private", "random", "new", "stopped")
	g := admin.Gateway{Address: "h:8384", Etcd: map[string]string{
		"old": "h:8381", "private": "127.0.0.1:8382", "gone": "h:8383", "random": "h:40000",
	}}
	c.SetEtcdPorts(WithReported(c, []admin.Gateway{g}))
	require.Equal(t, map[string]string{"flotilla.port.8381": "configured old"}, c.Keyspaces[0].Config)
	require.Empty(t, c.OpenEtcdPorts())
	require.Equal(t, 8385, open(t, c, "new", g))

	// The record stays while gateways disagree, and then follows them.
	edited := admin.Gateway{Address: "i:8379", Etcd: map[string]string{"old": "i:9000"}}
	require.Equal(t, 8381, WithReported(c, []admin.Gateway{edited, g}).Of("old").Number)
	require.Equal(t, 9000, WithReported(c, []admin.Gateway{edited}).Of("old").Number)

	files := []admin.EtcdPort{{Keyspace: "stopped", Port: 8380}}
	port, err := OpenPort(c, Servers{}, admin.EtcdPortRequest{Keyspace: "stopped", Configured: files})
	require.NoError(t, err)
	require.Equal(t, 8380, port)

	require.NoError(t, remove(c, "old"))
	require.Equal(t, keyspace.PortClosed, WithReported(c, []admin.Gateway{g}).Of("old").State)
}

func TestRemovalSparesASharedKeyspace(t *testing.T) {
	c := catalogWith("a")
	c.Named("a").Grants["reader"], c.Access.Hold = keyspace.Read, []string{"a", "reader"}
	open(t, c, "a")

	require.ErrorContains(t, remove(c.Clone(), "a", "a"), `"reader" also uses`)
	require.ErrorContains(t, remove(c.Clone(), "reader", "a"), "may not write")
	require.NoError(t, remove(c, "reader"))
	require.Len(t, c.OpenEtcdPorts(), 1)
	require.Equal(t, []string{"a"}, c.Access.Hold)

	require.NoError(t, remove(c, "a", "a"))
	require.True(t, c.Named("a").Dropped())
	require.Empty(t, List(c, nil, "http").Apps)
}
