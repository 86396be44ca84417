package upgrade_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/cluster"
	"github.com/flotillakv/flotilla/tests/process"
)

// poll is the pause between two looks at a condition.
const poll = 20 * time.Millisecond

// current returns the binary of this checkout.
func current(t *testing.T) string {
	t.Helper()
	binary, err := process.Binary()
	require.NoError(t, err)
	return binary
}

// dial returns a client that waits for a store that stalls while its leaders move, as one does on
// a busy disk. A request that a store never answers still fails.
func dial(t *testing.T, c *process.Cluster) *client.Client {
	t.Helper()
	kv, err := client.Dial(within(t, time.Minute), c.Endpoints(), c.TLS, client.Options{RawOnly: true, Budget: 20 * time.Second, Silence: 20 * time.Second})
	require.NoError(t, err)
	t.Cleanup(kv.Close)
	return kv
}

// run starts a role that has ended with a binary. A store that collects garbage looks for it often.
func run(t *testing.T, c *process.Cluster, role *process.Role, binary string) {
	t.Helper()
	const often = "--set=gc.poll-interval=200ms"
	role.Path, role.Args = binary, slices.DeleteFunc(slices.Clone(role.Args), func(arg string) bool { return arg == often })
	if slices.Contains(c.Stores, role) {
		role.Args = append(role.Args, often)
	}
	require.NoError(t, role.Restart())
}

// startAll starts a stopped cluster with a binary.
func startAll(t *testing.T, c *process.Cluster, binary string) {
	t.Helper()
	for _, role := range c.Roles() {
		run(t, c, role, binary)
	}
	for _, role := range c.Roles() {
		require.NoError(t, role.WaitReady(within(t, time.Minute)))
	}
}

// loseScheduler kills a cluster, deletes the data of its only scheduler, and starts it with a binary.
func loseScheduler(t *testing.T, c *process.Cluster, dir string, clusterID uint64, binary string) {
	t.Helper()
	require.NoError(t, c.Kill())
	require.NoError(t, os.RemoveAll(filepath.Join(dir, c.Scheduler.Name)))
	c.Scheduler.Args = append(c.Scheduler.Args, fmt.Sprint("--recover-cluster-id=", clusterID))
	startAll(t, c, binary)
}

// replace restarts a role with a binary, as the manual describes.
func replace(t *testing.T, c *process.Cluster, role *process.Role, binary string) {
	t.Helper()
	require.NoError(t, role.Stop(30*time.Second))
	run(t, c, role, binary)
	require.NoError(t, role.WaitReady(within(t, time.Minute)))
	require.NoError(t, c.WaitCaughtUp(within(t, time.Minute)))
}

// ends requires that a process fails, and says why.
func ends(t *testing.T, p *process.Process, why string) {
	t.Helper()
	select {
	case <-p.Ended():
	case <-time.After(time.Minute):
		t.Fatalf("it goes on: %s", p.Tail(20))
	}
	require.NotZero(t, p.ExitCode())
	require.Contains(t, string(p.Tail(20)), why)
}

// status returns the output of this checkout's command.
func status(t *testing.T, c *process.Cluster, args ...string) string {
	args = slices.Concat([]string{"status"}, c.Flags(), args)
	out, err := exec.CommandContext(within(t, time.Minute), current(t), args...).CombinedOutput()
	if err != nil {
		return fmt.Sprintf("%v: %s", err, out)
	}
	return string(out)
}

func identity(t *testing.T, dir, role, file string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, role, file))
	require.NoError(t, err)
	return string(text)
}

// identities returns the identity files of all roles but the gateways, which have none.
func identities(t *testing.T, c *process.Cluster, dir string) []string {
	t.Helper()
	var all []string
	for _, role := range c.Roles() {
		if command := role.Args[0]; command != "gateway" { // the command names the file
			all = append(all, identity(t, dir, role.Name, strings.ToUpper(command)))
		}
	}
	return all
}

// rowsOnDisk stops the cluster, and returns the most rows that a store holds. It requires equal
// replicas, unless a store has more than the live rows: the stop may have cut a sweep short.
func rowsOnDisk(t *testing.T, c *process.Cluster, dir string, live int) (most int) {
	t.Helper()
	require.NoError(t, c.WaitCaughtUp(within(t, time.Minute)))
	require.NoError(t, c.Stop(30*time.Second))
	var replicas []cluster.Replica
	for _, store := range c.Stores {
		held, err := cluster.ReadReplicas(dir, store.Name)
		require.NoError(t, err)
		rows := 0
		for _, r := range held {
			rows += r.Rows
		}
		replicas, most = append(replicas, held...), max(most, rows)
	}
	if most > live {
		return most
	}
	compared, err := cluster.CompareReplicas(replicas)
	require.NoError(t, err)
	require.NotZero(t, compared)
	return most
}
