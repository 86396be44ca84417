package alerts

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/tests/process"
)

// cluster is a healthy cluster of processes with its Prometheus.
type cluster struct {
	*process.Cluster
	*prometheus
	dir string
}

// start starts a cluster with three replicas, whose stores send a heartbeat every second.
func start(t *testing.T, o process.ClusterOptions) *cluster { return startWithGateways(t, o, 0) }

func startWithGateways(t *testing.T, o process.ClusterOptions, gateways int) *cluster {
	o.Binary, o.Dir, o.Replicas, o.Stores = needPrograms(t), t.TempDir(), 3, max(o.Stores, 3)
	o.RaftStore = `pd-store-heartbeat-tick-interval = "1s"`
	processes, err := process.StartCluster(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, processes.Kill()) })
	c := &cluster{Cluster: processes, dir: o.Dir}
	await(t, func() error {
		list, _, err := c.api().Findings(t.Context())
		if err == nil && !list.Healthy {
			err = errors.New(list.Summary)
		}
		return err
	})

	for range gateways {
		_, err := c.StartGateway(t.Context())
		require.NoError(t, err)
	}

	c.prometheus = startPrometheusWith(t, discovery(c.Endpoints(), c.TLS), len(c.Roles()), c.TLS)
	return c
}

func (c *cluster) api() *admin.Client {
	return admin.NewClient("http://"+c.Scheduler.Address, c.Scheduler.Do)
}

func (c *cluster) command(args ...string) *exec.Cmd {
	return exec.CommandContext(c.t.Context(), c.Scheduler.Path, append(args, c.Flags()...)...)
}

// run runs a command of the binary, which must succeed.
func (c *cluster) run(args ...string) {
	c.t.Helper()
	out, err := c.command(args...).CombinedOutput()
	require.NoError(c.t, err, "%v: %s", args, out)
}

// status returns what store i says about itself.
func (c *cluster) status(i int) (status process.StoreStatus) {
	await(c.t, func() (err error) {
		status, err = c.Stores[i].StoreStatus(c.t.Context())
		return err
	})
	return status
}

func (c *cluster) id(i int) string { return fmt.Sprint(c.status(i).StoreID) }

// restart kills a process, and starts it with its original arguments and some more.
func (c *cluster) restart(r *process.Role, args ...string) {
	require.NoError(c.t, r.Kill())
	r.Args = append(slices.Clone(r.Args[:3]), args...) // the command, --config and its file
	require.NoError(c.t, r.Restart())
}

// awaitFinding waits until the scheduler lists a finding, and returns it.
func (c *cluster) awaitFinding(code, subject string) (found admin.Finding) {
	c.t.Helper()
	await(c.t, func() error {
		list, _, err := c.api().Findings(c.t.Context())
		if err != nil {
			return err
		}
		i := slices.IndexFunc(list.Findings, func(f admin.Finding) bool { return f.Code == code && f.Subject.ID == subject })
		if i < 0 {
			return fmt.Errorf("no %s of %s in %+v", code, subject, list.Findings)
		}
		found = list.Findings[i]
		return nil
	})
	return found
}
