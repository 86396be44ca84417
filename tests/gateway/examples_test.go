//go:build unix

package gateway

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/tests/process"
)

var examples = flag.Bool("examples", false, "run the examples that need Python, Node.js and the console's packages")

func TestExamples(t *testing.T) {
	if !*examples {
		t.Skip("make examples runs it")
	}
	c := startTokenCluster(t)
	_, _, err := c.keyspaces.Create(c.ctx, keyspaceadmin.CreateRequest{Name: "app", Kind: "transactional"})
	require.NoError(t, err)
	c.change(t, c.access.Grant, accessadmin.Request{Grants: []accessadmin.Grant{{User: "app", Right: "write", Keyspace: "app"}}})

	// The examples use the packages' source. tests/clients installs the packages.
	t.Run("Python", func(t *testing.T) {
		t.Setenv("PYTHONPATH", "../../clients/python")
		t.Setenv("PYTHONDONTWRITEBYTECODE", "1")
		c.runExample(t, "python3", "../../examples/python/client.py")
	})
	t.Run("TypeScript", func(t *testing.T) {
		script := filepath.Join(t.TempDir(), "client.mjs")
		out, err := exec.Command("../../console/node_modules/.bin/esbuild", "../../examples/typescript/client.ts",
			"--bundle", "--platform=node", "--format=esm", "--outfile="+script).CombinedOutput()
		require.NoError(t, err, "%s", out)
		c.runExample(t, "node", script)
	})
}

func (c *securedCluster) runExample(t *testing.T, interpreter, script string) {
	files := c.Certs.Config("gateway")
	first, err := gateway.Start(c.ctx, gateway.Options{Addr: "127.0.0.1:0", Schedulers: c.Endpoints(), TLS: &files})
	require.NoError(t, err)
	t.Cleanup(first.Close)
	c.awaitOpen(t, first.Addr())

	token := c.addToken(t, interpreter, accessadmin.TokenOptions{User: "app", Keyspace: "app"})
	env := []string{"FLOTILLA_GATEWAYS=" + first.Addr() + "," + c.gateway, "FLOTILLA_CA=" + files.CAPath, "FLOTILLA_TOKEN=" + token.Secret}
	put := func(key string) (string, error) {
		cmd := exec.CommandContext(c.ctx, interpreter, script, "put", key, "paid")
		cmd.Env = append(os.Environ(), env...)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}

	watcher, err := process.Start(process.Command{Name: "watcher", Dir: t.TempDir(), Path: interpreter, Args: []string{script, "watch", "order/"}, Env: env})
	require.NoError(t, err)
	t.Cleanup(func() { _ = watcher.Kill() }) // it has ended unless the test has failed
	awaitLine := func(want string) {
		ctx, cancel := context.WithTimeout(c.ctx, wait.Deadline)
		defer cancel()
		for line := ""; line != want; {
			line, err = watcher.Line(ctx)
			require.NoError(t, err, "waiting for %q: %s", want, watcher.Tail(10))
		}
	}
	awaitLine("watching")
	require.NoError(t, errorOnly(put("order/1")))
	awaitLine("put order/1 paid")

	// The watcher is connected to no gateway during this write, so only a resumed watch shows it.
	require.NoError(t, watcher.Pause())
	first.Close()
	require.NoError(t, errorOnly(put("order/2")))
	require.NoError(t, watcher.Resume())
	awaitLine("put order/2 paid")

	// Another gateway would not help against a revocation.
	c.revoke(t, interpreter)
	wait.Until(t, "the watcher gives up", func() bool { return strings.Contains(string(watcher.Tail(20)), "is revoked") })
	out, err := put("order/3")
	require.Error(t, err)
	require.Contains(t, out, "permission_denied")
	require.NotContains(t, out, c.gateway+" has failed")
}
