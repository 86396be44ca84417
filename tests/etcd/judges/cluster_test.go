package judges

import (
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/process"
)

var seed = flag.Uint64("seed", rand.Uint64(), "the seed for the choice of faults")

// patience limits each wait, and so only ends a hang.
const patience = 2 * time.Minute

// progressFlag, followed by a duration, sets how often a gateway notifies idle watches.
const progressFlag = "--set=etcd.watch-progress-notify-interval="

// cluster is three schedulers and three stores, with the gateways of its open keyspaces.
type cluster struct {
	*process.Cluster
	dir       string
	scheduler *scheduler.Client
	random    *rand.Rand
}

// startCluster starts a cluster for a test. Its directory remains if the test fails.
func startCluster(t *testing.T) *cluster {
	binary := os.Getenv(process.BinaryVariable)
	require.NotEmpty(t, binary, "set %s, or run make etcd-storage or make etcd-robustness", process.BinaryVariable)

	dir, err := os.MkdirTemp("", "flotilla-judges-")
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the faults were those of -seed %d, and the logs are in %s", *seed, dir)
			return
		}
		assert.NoError(t, os.RemoveAll(dir))
	})

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	c := &cluster{dir: dir, random: rand.New(rand.NewPCG(*seed, 0))}
	c.Cluster, err = process.StartCluster(ctx, process.ClusterOptions{Binary: binary, Dir: dir, Stores: 3, Schedulers: 3})
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, errors.Join(c.Exited(), c.Kill())) })

	c.scheduler, err = scheduler.New(ctx, c.Endpoints(), scheduler.Options{})
	require.NoError(t, err)
	t.Cleanup(c.scheduler.Close)
	return c
}

// keyspace is a keyspace of etcd's API, with three gateways of its own.
type keyspace struct {
	cluster   *cluster
	rows      *client.Client // reads the stores directly
	gateways  []*process.Gateway
	endpoints []string
}

func (c *cluster) openKeyspace(ctx context.Context, name string, gatewayFlags ...string) (*keyspace, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	if err := c.CreateEtcdKeyspace(ctx, name); err != nil {
		return nil, err
	}

	k := &keyspace{cluster: c, rows: client.New(client.Scheduler(c.scheduler), client.Options{Keyspace: name})}
	for range 3 {
		g, err := c.StartEtcdGateway(ctx, name, gatewayFlags...)
		if err != nil {
			return nil, errors.Join(err, k.close())
		}
		k.gateways, k.endpoints = append(k.gateways, g), append(k.endpoints, g.Etcd)
	}
	return k, nil
}

// close ends the gateways, and reports those that have crashed.
func (k *keyspace) close() (err error) {
	k.rows.Close()
	for _, g := range k.gateways {
		err = errors.Join(err, g.Exited(), g.Kill())
	}

	// A gateway's index determines its ports, so only those of the last ones can be used again.
	all := k.cluster.Gateways
	if first := len(all) - len(k.gateways); slices.Equal(all[first:], k.gateways) {
		k.cluster.Gateways = all[:first]
	}
	return err
}
