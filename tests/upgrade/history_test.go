package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/process"
)

var shortKey = []byte("short/a")

// shortHistory is a cluster of this checkout that keeps the old versions of shortKey for a second.
type shortHistory struct {
	*process.Cluster
	t         *testing.T
	ctx       context.Context
	kv        *client.Client
	scheduler *scheduler.Client
}

func startShortHistory(t *testing.T, stores int) *shortHistory {
	o := process.ClusterOptions{Binary: current(t), Stores: stores, Env: []string{"FLOTILLA_GC_POLL_INTERVAL=100ms"}}
	c := &shortHistory{t: t}
	c.Cluster, c.scheduler, _ = startWith(t, o)
	c.ctx, c.kv = within(t, 5*time.Minute), dial(t, c.Cluster)

	c.run("keyspace", "create", "short", "--prefix", "short/")
	c.run("keyspace", "history", "short", "--life-time", "1s")
	return c
}

func (c *shortHistory) run(args ...string) {
	wait.NoError(c.t, args[0], func() error {
		_, err := c.Run(c.ctx, args...)
		return err
	})
}

// put returns a time at which the key has the value.
func (c *shortHistory) put(value string) (at client.Timestamp) {
	wait.NoError(c.t, "a put", func() (err error) {
		if _, err = c.kv.Txn().Put(c.ctx, shortKey, []byte(value)); err == nil {
			at, err = c.kv.Now(c.ctx)
		}
		return err
	})
	return at
}

func (c *shortHistory) readAt(at client.Timestamp) error {
	return c.kv.ViewAt(c.ctx, at, func(tx *client.Tx) error {
		_, _, err := tx.Get(c.ctx, shortKey)
		return err
	})
}

func (c *shortHistory) awaitCollected(at client.Timestamp) {
	wait.Until(c.t, "the store rejects the old read", func() bool { return errors.Is(c.readAt(at), client.ErrTooOld) })
}

// The fourth release knows only the cluster's safe point. Its chain of backups must still get every
// version, and its scheduler must keep the setting.
func TestTheFourthReleaseBesideAKeyspaceWithAShortHistory(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, chain, state := startShortHistory(t, 1), t.TempDir(), t.TempDir()
	ctx, kv := c.ctx, c.kv
	oldJob := func(args ...string) string {
		out, err := exec.CommandContext(ctx, fourth.binary(t), slices.Concat(args, c.Flags(), []string{"--state-dir", state})...).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}

	c.put("in the full backup")
	oldJob("backup", "create", "--incremental", chain)
	between, last := c.put("between"), c.put("last")

	wait.Until(t, "the chain alone holds the keyspace", func() bool {
		gc, _, err := c.Admin().RunGC(ctx)
		return err == nil && gc.Now.Time.Sub(last.Time()) > 2*time.Second && gc.Keyspaces[0].HeldBy != nil
	})
	require.NotContains(t, oldJob("backup", "create", "--incremental", chain), "new chain")
	c.awaitCollected(between)

	oldJob("restore", chain, fmt.Sprint("--at=", uint64(between)), "--to-prefix", "copy/")
	require.NoError(t, kv.View(ctx, func(tx *client.Tx) error {
		value, _, err := tx.Get(ctx, []byte("copy/short/a"))
		require.Equal(t, "between", string(value))
		return err
	}))

	out, err := exec.CommandContext(ctx, fourth.binary(t),
		append([]string{"kv", "export", t.TempDir() + "/old.jsonl", fmt.Sprint("--at=", uint64(between))}, c.Flags()...)...).CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "is older than the GC safe point")

	// The old scheduler rewrites the catalog and the safe points.
	replace(t, c.Cluster, c.Scheduler, fourth.binary(t))
	c.run("keyspace", "quota", "short", "--bytes", "1GiB")
	c.run("backup", "release", chain)
	c.run("gc", "run")
	replaced := c.put("replaced")
	c.put("newest")
	c.awaitCollected(between)

	replace(t, c.Cluster, c.Scheduler, current(t))
	c.awaitCollected(replaced)
}

// A replica of the fourth release follows the deletions of a new leader. When it leads, it must reject
// the reads that they have made incomplete, although its own safe point is earlier.
func TestAStoreOfTheFourthReleaseRejectsWhatAShortHistoryHasDeleted(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := startShortHistory(t, 3)
	old := c.Stores[0]
	replace(t, c.Cluster, old, fourth.binary(t))

	leads := func(store *process.Role) bool {
		s, err := store.StoreStatus(c.ctx)
		return err == nil && leadsKey(c.ctx, c.Cluster, c.scheduler, s.StoreID, shortKey)
	}
	replaced := c.put("replaced")
	c.put("newest")
	wait.Until(t, "a new store deletes the first version", func() bool {
		history, err := c.kv.History(c.ctx, shortKey)
		return leads(c.Stores[1]) && err == nil && len(history.Records) == 1
	})

	for led := false; !led; led = leads(old) { // the balancer may move the leader meanwhile
		wait.Until(t, "the old store leads", func() bool { return leads(old) })
		require.ErrorIs(t, c.readAt(replaced), client.ErrTooOld)

		value, _, err := c.kv.Txn().Get(c.ctx, shortKey)
		require.NoError(t, err)
		require.Equal(t, "newest", string(value))
	}
}
