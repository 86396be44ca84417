package data

import (
	"bytes"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/tests/rig"
)

func TestOnlyCommandsOfApplicationsUseTheOtherSite(t *testing.T) {
	other := rig.Start(t, rig.Options{TLS: true})
	own, err := net.Listen("tcp", "127.0.0.1:0") // a site that never responds
	require.NoError(t, err)
	defer own.Close()

	dir := t.TempDir()
	require.NoError(t, clientdir.Write(dir, clientdir.Settings{Schedulers: []string{own.Addr().String()}}))
	require.NoError(t, clientdir.WriteOtherSite(dir, &clientdir.Site{Schedulers: other.Endpoints()}))
	from, to := other.Certs.Config("client"), clientdir.TLS(dir)
	for source, target := range map[string]string{from.CAPath: to.CAPath, from.CertPath: to.CertPath, from.KeyPath: to.KeyPath} {
		content, err := os.ReadFile(source)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(target, content, 0o600))
	}

	run := func(line string) (code int, output string) {
		var out bytes.Buffer
		code = command.Run(root, append(strings.Fields(line), "--client-dir", dir), &out, &out)
		return code, out.String()
	}

	code, output := run("kv put greeting hello --timeout 2m")
	require.Zero(t, code, output)
	_, output = run("kv get greeting --timeout 2m")
	require.Equal(t, "hello\n", output)

	for _, line := range []string{"kv export", "txn locks", "kv get greeting --scheduler " + own.Addr().String()} {
		code, output := run(line + " --timeout 100ms")
		require.NotZero(t, code, line)
		require.Contains(t, output, own.Addr().String(), line)
		require.NotContains(t, output, other.Endpoints()[0], line)
	}
}
