package upgrade_test

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

// A deletion omits values only after all servers and the keyspace are upgraded. From then on, a
// gateway of 0.5.0 rejects the keyspace.
func TestLargeDeletionsNeedAnUpgradedKeyspace(t *testing.T) {
	t.Parallel()
	c, _, _ := start(t, fifth.binary(t), 1)
	ctx := within(t, 5*time.Minute)
	require.NoError(t, c.CreateEtcdKeyspace(ctx, "etcd"))
	for range 2 {
		_, err := c.StartEtcdGateway(ctx, "etcd")
		require.NoError(t, err)
	}
	upgraded, old := c.Gateways[0], c.Gateways[1]
	flotilla := func(args ...string) string {
		out, _ := exec.CommandContext(ctx, current(t), append(args, c.Flags()...)...).CombinedOutput()
		return string(out)
	}

	replace(t, c, upgraded.Role, current(t))
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{upgraded.Etcd}, Logger: zap.NewNop()})
	require.NoError(t, err)
	defer client.Close()
	for i := range 40 {
		_, err := client.Put(ctx, fmt.Sprint("k/", i), strings.Repeat("v", 1<<20))
		require.NoError(t, err)
	}
	_, err = client.Delete(ctx, "k/", clientv3.WithPrefix())
	require.ErrorContains(t, err, "a write can read or change up to 32 MiB")

	force := []string{"keyspace", "upgrade", "etcd", "--yes", "--force"}
	require.Contains(t, flotilla(force...), "the scheduler runs 0.5.0")
	replace(t, c, c.Scheduler, current(t))
	require.Contains(t, flotilla(force...), "need feature level 8 on every store and scheduler: upgrade or remove store")
	replace(t, c, c.Stores[0], current(t))

	require.Contains(t, flotilla("keyspace", "create", "later", "--etcd", "--yes"), "has the format of 0.5.0")
	wait.Until(t, "the command names the old gateway", func() bool {
		return strings.Contains(flotilla("keyspace", "upgrade", "etcd", "--dry-run"), old.Address)
	})
	require.Contains(t, flotilla("keyspace", "upgrade", "etcd", "--yes"), "nothing was changed")
	require.NoError(t, old.WaitEtcd(ctx))

	require.Contains(t, flotilla(force...), "is upgraded; gateways of 0.5.0")
	wait.NoError(t, "the prefix is deleted", func() error {
		_, err := client.Delete(ctx, "k/", clientv3.WithPrefix())
		return err
	})

	requireRejection := func() {
		wait.Until(t, "the old gateway rejects the keyspace", func() bool {
			brief, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			err := process.ReadEtcd(brief, old.Etcd)
			require.Error(t, err)
			return strings.Contains(err.Error(), "unknown format")
		})
	}
	requireRejection()
	replace(t, c, old.Role, fifth.binary(t))
	requireRejection()
}

// A restore has loaded the rows before it learns their format. No command may then serve them
// while a store would misread them.
func TestARestoredKeyspaceWaitsForItsFeatureLevel(t *testing.T) {
	t.Parallel()
	source, _, _ := start(t, current(t), 1)
	c, _, _ := start(t, fifth.binary(t), 1)
	ctx, dir, state := within(t, 5*time.Minute), t.TempDir(), t.TempDir()
	flotilla := func(c *process.Cluster, args ...string) (string, error) {
		out, err := exec.CommandContext(ctx, current(t), append(args, c.Flags()...)...).CombinedOutput()
		return string(out), err
	}

	out, err := flotilla(source, "keyspace", "create", "etcd", "--etcd", "--yes")
	require.NoError(t, err, out)
	out, err = flotilla(source, "backup", "create", dir, "--keyspace", "etcd", "--state-dir", state)
	require.NoError(t, err, out)

	replace(t, c, c.Scheduler, current(t))
	restore := []string{"restore", dir, "--keyspace", "etcd", "--state-dir", state}
	for _, command := range [][]string{restore, {"keyspace", "restart-history", "etcd", "--yes"}} {
		out, err := flotilla(c, command...)
		require.Error(t, err, out)
		require.Contains(t, out, "need feature level 8 on every store and scheduler: upgrade or remove store")
	}

	replace(t, c, c.Stores[0], current(t))
	out, err = flotilla(c, restore...)
	require.NoError(t, err, out)
}
