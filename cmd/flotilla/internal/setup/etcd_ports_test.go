package setup

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEtcdPortsKeepEditsAndReachNewHosts(t *testing.T) {
	t.Chdir(t.TempDir())
	mustInit(t, "prod", "--hosts", "a,b,c")
	c, err := readCluster("prod")
	require.NoError(t, err)

	const edited, inline = "[log]\nlevel = 'warn' # mine", "[etcd]\nlisten = { old = '0.0.0.0:9000' }\n"
	require.NoError(t, os.WriteFile("prod/a/gateway.toml", []byte(edited), 0o644))
	for _, name := range []string{"kube", "patroni"} {
		require.NoError(t, c.addEtcdPort(c.hosts[0], name, c.etcdPortFor(name)))
	}
	require.Equal(t, 8380, c.etcdPortFor("kube"))
	require.Contains(t, allFiles(t)["prod/a/gateway.toml"], edited)

	require.NoError(t, os.WriteFile("prod/b/gateway.toml", []byte(inline), 0o644))
	require.ErrorContains(t, c.addEtcdPort(c.hosts[1], "kube", 8380), `add kube = "0.0.0.0:8380" to etcd.listen`)
	require.Equal(t, inline, allFiles(t)["prod/b/gateway.toml"])

	mustInit(t, "prod", "--hosts", "10.0.0.4", "--replace", "c")
	require.Contains(t, allFiles(t)["prod/10.0.0.4/gateway.toml"], `key.pem"

[etcd.listen]
kube = "10.0.0.4:8380"
old = "10.0.0.4:9000"
patroni = "10.0.0.4:8381"
`)
}
