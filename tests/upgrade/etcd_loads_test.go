package upgrade_test

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/process"
)

// Stores reject users' direct writes to an etcd keyspace. The requests of released imports
// and restores have no mark that tells them from such writes.
func TestTheFourthReleaseStillWritesEtcdKeyspaces(t *testing.T) {
	t.Parallel()
	old, dir := fourth.binary(t), authority.Dir(t.TempDir())
	certificates, err := process.NewCertificates(dir)
	require.NoError(t, err)
	require.NoError(t, dir.Add("app", authority.Client, nil, time.Hour))
	app, own := dir.Config("app"), dir.Config(string(authority.Gateway))

	c, _, logs := startWith(t, process.ClusterOptions{Binary: current(t), Stores: 1, Certificates: certificates})
	ctx := within(t, 5*time.Minute)
	offset, err := process.FreeOffset(4)
	require.NoError(t, err)

	endpoints := map[string]string{}
	args := []string{
		"gateway", "--scheduler", c.Scheduler.Address, "--addr", process.Loopback(process.StorePort + offset),
		"--set", "security.ca-path=" + own.CAPath, "--set", "security.cert-path=" + own.CertPath, "--set", "security.key-path=" + own.KeyPath,
	}
	for i, name := range []string{"source", "imported", "restored"} {
		// This release's command would upgrade the keyspace, because the cluster is new.
		create := append([]string{"keyspace", "create", name, "--etcd", "--yes"}, c.Flags()...)
		out, err := exec.CommandContext(ctx, old, create...).CombinedOutput()
		require.NoError(t, err, "%s", out)

		_, err = c.Run(ctx, "access", "grant", "app", "write", "--keyspace", name)
		require.NoError(t, err)
		endpoints[name] = process.Loopback(process.StorePort + offset + 1 + i)
		args = append(args, "--etcd", name+"="+endpoints[name])
	}
	wait.NoError(t, "permissions are on", func() error {
		_, err := c.Run(ctx, "access", "enable", "--yes")
		return err
	})
	gateway, err := process.Start(process.Command{Name: "gateway", Dir: logs, Path: old, Args: args})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, gateway.Kill()) })

	// put returns the previous value of the only key.
	put := func(keyspace, value string) (previous string) {
		tls, err := app.HTTPClientConfig()
		require.NoError(t, err)
		etcd, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoints[keyspace]}, TLS: tls, Logger: zap.NewNop()})
		require.NoError(t, err)
		defer etcd.Close()

		wait.NoError(t, "the keyspace is served", func() error {
			brief, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			response, err := etcd.Get(brief, "key")
			if err == nil && len(response.Kvs) > 0 {
				previous = string(response.Kvs[0].Value)
			}
			return err
		})
		_, err = etcd.Put(ctx, "key", value)
		require.NoError(t, err)
		return previous
	}
	runOld := func(args ...string) {
		flags := []string{"--scheduler", c.Scheduler.Address, "--ca-path", app.CAPath, "--cert-path", app.CertPath, "--key-path", app.KeyPath}
		command := exec.CommandContext(ctx, old, slices.Concat(args, flags)...)
		command.Env = append(os.Environ(), "XDG_STATE_HOME="+t.TempDir())
		out, err := command.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}

	put("source", "first")
	runOld("kv", "import", "--from-etcd", "https://"+endpoints["source"], "--keep-revisions", "--keyspace", "imported",
		"--etcd-ca-path", app.CAPath, "--etcd-cert-path", app.CertPath, "--etcd-key-path", app.KeyPath)
	require.Equal(t, "first", put("imported", "second"))

	backups := t.TempDir()
	_, err = c.Run(ctx, "backup", "create", backups, "--keyspace", "imported", "--state-dir", t.TempDir())
	require.NoError(t, err)
	runOld("restore", backups, "--keyspace", "restored")
	require.Equal(t, "second", put("restored", "third"))

	runOld("keyspace", "restart-history", "restored", "--yes")
	require.Equal(t, "third", put("restored", "fourth"))
}
