package upgrade_test

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// The last release knows only the cluster's safe point. Its chain of backups must still get every
// version, and its scheduler must keep the setting.
func TestTheLastReleaseBesideAKeyspaceWithAShortHistory(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, _, _ := startWith(t, process.ClusterOptions{Binary: current(t), Stores: 1, Env: []string{"FLOTILLA_GC_POLL_INTERVAL=100ms"}})
	ctx, kv, chain, state := within(t, 3*time.Minute), dial(t, c), t.TempDir(), t.TempDir()
	key := []byte("short/a")

	run := func(args ...string) {
		wait.NoError(t, args[0], func() error {
			_, err := c.Run(ctx, args...)
			return err
		})
	}
	oldJob := func(args ...string) string {
		out, err := exec.CommandContext(ctx, latest.binary(t), slices.Concat(args, c.Flags(), []string{"--state-dir", state})...).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	put := func(value string) (at client.Timestamp) {
		wait.NoError(t, "a put", func() (err error) {
			if _, err = kv.Txn().Put(ctx, key, []byte(value)); err == nil {
				at, err = kv.Now(ctx)
			}
			return err
		})
		return at
	}
	awaitCollected := func(at client.Timestamp) {
		wait.Until(t, "the store rejects the old read", func() bool {
			return errors.Is(kv.ViewAt(ctx, at, func(tx *client.Tx) error {
				_, _, err := tx.Get(ctx, key)
				return err
			}), client.ErrTooOld)
		})
	}

	run("keyspace", "create", "short", "--prefix", "short/")
	run("keyspace", "history", "short", "--life-time", "1s")
	put("in the full backup")
	oldJob("backup", "create", "--incremental", chain)
	between, last := put("between"), put("last")

	wait.Until(t, "the chain alone holds the keyspace", func() bool {
		gc, _, err := c.Admin().RunGC(ctx)
		return err == nil && gc.Now.Time.Sub(last.Time()) > 2*time.Second && gc.Keyspaces[0].HeldBy != nil
	})
	require.NotContains(t, oldJob("backup", "create", "--incremental", chain), "new chain")
	awaitCollected(between)

	oldJob("restore", chain, fmt.Sprint("--at=", uint64(between)), "--to-prefix", "copy/")
	require.NoError(t, kv.View(ctx, func(tx *client.Tx) error {
		value, _, err := tx.Get(ctx, []byte("copy/short/a"))
		require.Equal(t, "between", string(value))
		return err
	}))

	out, err := exec.CommandContext(ctx, latest.binary(t),
		append([]string{"kv", "export", t.TempDir() + "/old.jsonl", fmt.Sprint("--at=", uint64(between))}, c.Flags()...)...).CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "is older than the GC safe point")

	// The old scheduler rewrites the catalog and the safe points.
	replace(t, c, c.Scheduler, latest.binary(t))
	run("keyspace", "quota", "short", "--bytes", "1GiB")
	run("backup", "release", chain)
	run("gc", "run")
	replaced := put("replaced")
	put("newest")
	awaitCollected(between)

	replace(t, c, c.Scheduler, current(t))
	awaitCollected(replaced)
}
