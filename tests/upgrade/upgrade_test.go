package upgrade_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/cluster"
	"github.com/flotillakv/flotilla/tests/process"
	"github.com/flotillakv/flotilla/tests/upgrade"
)

var released = flag.String("released", "", "binary of the release to upgrade from; built from the repository's history if not given")

func TestMain(m *testing.M) {
	flag.Parse()
	if os.Getenv(process.BinaryVariable) == "" {
		fmt.Printf("SKIPPED: %s does not name a binary; `make upgrade` runs this\n", process.BinaryVariable)
		os.Exit(0)
	}
	dir, err := os.MkdirTemp("", "flotilla-released-")
	if err == nil && *released == "" {
		*released, err = upgrade.BuildReleased(dir)
	}
	code := 1
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	} else {
		code = m.Run()
	}
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

func within(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	t.Cleanup(cancel)
	return ctx
}

// start runs a cluster of the given binary and finds its scheduler.
func start(t *testing.T, binary string, stores int) (*process.Cluster, *scheduler.Client, string) {
	t.Helper()
	dir := t.TempDir()
	c, err := process.StartCluster(within(t, time.Minute), process.ClusterOptions{Binary: binary, Dir: dir, Stores: stores, RaftStore: cluster.Restless})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Kill() }) // those that still run
	s, err := scheduler.New(within(t, time.Minute), []string{c.Scheduler.Address}, scheduler.Options{})
	require.NoError(t, err)
	t.Cleanup(s.Close)
	return c, s, dir
}

func TestRollingUpgrade(t *testing.T) {
	// Each step gives a role the other binary: 0 is the scheduler, and the others are stores.
	for name, steps := range map[string][]int{"scheduler first": {0, 1, 2, 3}, "scheduler last": {1, 2, 3, 1, 1, 0}} {
		t.Run(name, func(t *testing.T) {
			c, s, dir := start(t, *released, 3)
			l, stop := startLoad(t, c)
			require.NoError(t, l.PutTTL(within(t, time.Minute), []byte("for a day"), []byte("v"), 24*time.Hour))
			orders, err := cluster.StartOrders(within(t, time.Minute), c, 1) // splits, merges and leaders that move
			require.NoError(t, err)
			t.Cleanup(orders.End)
			before := identities(t, c, dir)

			for i, step := range steps {
				require.NoError(t, l.ledger.WaitFor(within(t, time.Minute), 300))
				require.NoError(t, orders.Wait(within(t, time.Minute), int64(3*i+3)))
				if i == 3 { // one process of the release is left
					requireHeldBack(t, c)
				}
				require.Equal(t, before, identities(t, c, dir), "no byte has changed")
				role, binary := c.Roles()[step], current(t)
				if role.Path == binary {
					binary = *released
				}
				replace(t, c, role, binary)
			}
			require.Eventually(t, func() bool {
				return !slices.ContainsFunc(identities(t, c, dir), func(text string) bool { return !strings.Contains(text, "format 3") })
			}, time.Minute, poll)
			require.NoError(t, l.ledger.WaitFor(within(t, time.Minute), 300))
			stop()
			require.NoError(t, orders.Stop(within(t, time.Minute)))
			require.NoError(t, l.failed)
			live := l.settled(t)
			require.NoError(t, l.ledger.Check(within(t, time.Minute), l))
			requireValue(t, l.Client, "for a day", "v")
			t.Logf("%d acknowledged writes, orders ended as %v", l.ledger.Acknowledged(), orders.Ended)

			k, err := s.DecideKind(within(t, time.Minute), kind.Transactional)
			require.NoError(t, err)
			require.Equal(t, kind.Raw, k)
			err = l.Update(within(t, time.Minute), func(tx *client.Tx) error { return tx.Put([]byte("k"), []byte("v")) })
			require.ErrorContains(t, err, "this cluster holds raw keys")
			require.Contains(t, status(t, c), "feature level 2 is in force.")
			ends(t, startReleasedStore(t, c, dir), "this cluster writes data of level 2")

			requireSwept(t, c, dir, live)
			requireRefusedDirectories(t, c, "format 3 is newer than 1")
		})
	}
}

// requireHeldBack waits until a store wants to delete expired values, and requires that it may not.
func requireHeldBack(t *testing.T, c *process.Cluster) {
	t.Helper()
	awaitLog(t, c.Stores, "feature level is not in force")
	want := "feature level 0 is in force."
	if last := c.Stores[2]; last.Path == *released {
		s, err := last.StoreStatus(within(t, time.Minute))
		require.NoError(t, err)
		want = fmt.Sprintf("feature level 0 is in force; level 2 needs an upgrade of these stores: %d.", s.StoreID)
	}
	require.Contains(t, status(t, c), want)
}

// requireSwept stops the cluster, and requires that only the live rows are on its disks. Only a
// stopped store shows them, so the cluster runs again if it was stopped before the last sweep.
func requireSwept(t *testing.T, c *process.Cluster, dir string, live int) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for rows := rowsOnDisk(t, c, dir, live); rows != live; rows = rowsOnDisk(t, c, dir, live) {
		require.True(t, rows > live && time.Now().Before(deadline), "a store has %d rows, and %d are live", rows, live)
		t.Logf("%d expired values are left", rows-live)
		for _, role := range c.Roles() {
			require.NoError(t, role.Restart())
		}
		for _, role := range c.Roles() {
			require.NoError(t, role.WaitReady(within(t, time.Minute)))
		}
	}
}

// requireRefusedDirectories starts the release in the directories of a stopped cluster.
func requireRefusedDirectories(t *testing.T, c *process.Cluster, why string) {
	t.Helper()
	for _, role := range c.Roles() {
		run(t, c, role, *released)
		ends(t, role.Process, why)
	}
}

// The command judges by itself what a released scheduler lists.
func TestStatusOfAReleasedScheduler(t *testing.T) {
	t.Parallel()
	c, _, _ := start(t, *released, 3)
	require.Eventually(t, func() bool {
		return strings.Contains(status(t, c, "--check"), "(raw) is healthy: 3 stores up, 1 region, each with 3 replicas and a leader.")
	}, time.Minute, 100*time.Millisecond, "%s", status(t, c))
}

// A store that asks a released scheduler hears that it has no kinds.
func TestReleasedSchedulerHasNoKinds(t *testing.T) {
	_, s, _ := start(t, *released, 1)
	k, err := s.DecideKind(within(t, time.Minute), kind.Raw)
	require.NoError(t, err)
	require.Empty(t, k)
}

// startReleasedStore runs a store of the released binary that is new to the cluster.
func startReleasedStore(t *testing.T, c *process.Cluster, dir string) *process.Process {
	t.Helper()
	store, err := process.Start(process.Command{Name: "old", Dir: dir, Path: *released, Args: []string{
		"store", "--data-dir", filepath.Join(dir, "old"), "--scheduler", c.Scheduler.Address, "--addr", "127.0.0.1:0", "--status-addr", "127.0.0.1:0",
	}})
	require.NoError(t, err)
	t.Cleanup(func() { _ = store.Kill() }) // if it still runs
	return store
}

func TestReleasedStoreMakesAnUndecidedClusterRaw(t *testing.T) {
	c, s, dir := start(t, current(t), 1)
	require.Contains(t, identity(t, dir, "store-1", "STORE"), "kind undecided")
	startReleasedStore(t, c, dir)
	require.Eventually(t, func() bool {
		m, err := s.GetClusterConfig(within(t, time.Minute))
		return err == nil && kind.Of(m.XXX_unrecognized) == kind.Raw
	}, time.Minute, 10*time.Millisecond)
	l, stop := startLoad(t, c)
	require.NoError(t, l.ledger.WaitFor(within(t, time.Minute), 1))
	stop()
	require.NoError(t, l.failed)
	require.Contains(t, identity(t, dir, "store-1", "STORE"), "format 1")
}

func TestTransactionalClusterRefusesTheRelease(t *testing.T) {
	c, s, dir := start(t, current(t), 1)
	k, err := s.DecideKind(within(t, time.Minute), kind.Transactional)
	require.NoError(t, err)
	require.Equal(t, kind.Transactional, k)

	ends(t, startReleasedStore(t, c, dir), "this cluster is transactional")

	require.NoError(t, c.Stop(30*time.Second))
	requireRefusedDirectories(t, c, "format 2 is newer than 1")
}
