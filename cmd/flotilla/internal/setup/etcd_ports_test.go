package setup

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestEtcdPortsInFilesStayAndReachNewHosts(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--hosts", "a,b,c", "--separate-roles")
	c, err := readCluster("prod")
	require.NoError(t, err)

	const released = "[etcd.listen]\nkube = \"0.0.0.0:8380\"\npatroni = \"0.0.0.0:8381\"\n"
	require.NoError(t, os.WriteFile("prod/a/gateway.toml", []byte(released), 0o644))
	require.NoError(t, os.WriteFile("prod/b/gateway.toml", []byte("[etcd]\nlisten = { old = '0.0.0.0:9000' }\n"), 0o644))
	require.Len(t, c.portRequest("new", 0).Configured, 3)
	require.Equal(t, []string{"https://a:9001", "https://b:9000", "https://c:9001"}, c.etcdSettings("old", 9001).Gateways)

	mustInit(t, "prod", "--hosts", "10.0.0.4", "--replace", "c")
	require.Contains(t, allFiles(t)["prod/10.0.0.4/gateway.toml"], `key.pem"

[etcd.listen]
kube = "10.0.0.4:8380"
old = "10.0.0.4:9000"
patroni = "10.0.0.4:8381"
`)
}

func TestAPortOnLoopbackDoesNotBecomeTheClusters(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--hosts", "a,b,c", "--separate-roles")
	c, err := readCluster("prod")
	require.NoError(t, err)

	const private = "[etcd.listen]\nkube = '127.0.0.1:2479'\nvault = 'localhost:2579'\n"
	require.NoError(t, os.WriteFile("prod/a/gateway.toml", []byte(private), 0o644))
	require.Equal(t, []admin.EtcdPort{{Port: 2479}, {Port: 2579}}, c.portRequest("new", 0).Configured)
}

func TestAFolderGetsItsEtcdPortWhenGatewaysHaveAnotherOwnPort(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--hosts", "a,b,c", "--separate-roles")
	for _, h := range []string{"a", "b", "c"} {
		require.NoError(t, os.WriteFile("prod/"+h+"/gateway.toml", []byte("server.addr = '0.0.0.0:443'\n"), 0o644))
	}
	c, err := readCluster("prod")
	require.NoError(t, err)

	folders := appFolders{dir: c}
	require.NoError(t, folders.write(admin.App{Name: "kube", Keyspace: "kube", Etcd: true, Port: 8380}))
	require.Equal(t, "[https://a:8380 https://b:8380 https://c:8380]", valuesIn(t, "prod/kube/client.toml")["gateways"])
}
