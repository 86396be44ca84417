//go:build unix

package faults

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// Cluster is three hosts.
type Cluster struct {
	*process.Production
	Dir    string
	Random *rand.Rand // chooses the faults

	t            *testing.T
	scheduler    *scheduler.Client
	gatewayFlags []string // at the end of each gateway's arguments
}

// Start starts a cluster with a process for each role. Its directory remains if the test fails.
func Start(t *testing.T, seed uint64) *Cluster {
	return start(t, seed, process.ProductionOptions{Links: true, SeparateRoles: true})
}

// StartHosts is like Start, with one process for each host. A fault then hits all roles of that host.
// This cluster has no links to cut.
func StartHosts(t *testing.T, seed uint64) *Cluster {
	return start(t, seed, process.ProductionOptions{})
}

func start(t *testing.T, seed uint64, o process.ProductionOptions) *Cluster {
	binary := os.Getenv(process.BinaryVariable)
	require.NotEmpty(t, binary, "set %s, or run the test through make", process.BinaryVariable)

	dir, err := os.MkdirTemp("", "flotilla-etcd-")
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the seed was %d, and the logs are in %s", seed, dir)
			return
		}
		assert.NoError(t, os.RemoveAll(dir))
	})

	ctx, cancel := context.WithTimeout(t.Context(), wait.Deadline)
	defer cancel()

	c := &Cluster{Dir: dir, Random: rand.New(rand.NewPCG(seed, 0)), t: t}
	o.Binary, o.Dir = binary, dir
	c.Production, err = process.StartProduction(ctx, o)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, errors.Join(c.Exited(), c.Kill())) })

	c.scheduler, err = scheduler.New(ctx, c.Endpoints(), scheduler.Options{TLS: c.TLS})
	require.NoError(t, err)
	t.Cleanup(c.scheduler.Close)
	return c
}

// Keyspace is an etcd keyspace that all three gateways serve.
type Keyspace struct {
	*process.App
	Cluster *Cluster
	Rows    *client.Client // reads the stores directly
}

// Open restarts the gateways with the flags, and adds an application.
func (c *Cluster) Open(name string, gatewayFlags ...string) (_ *Keyspace, err error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), wait.Deadline)
	defer cancel()

	for _, g := range c.Gateways {
		g.Args = slices.Concat(g.Args[:len(g.Args)-len(c.gatewayFlags)], gatewayFlags)
	}
	c.gatewayFlags = gatewayFlags
	if err := c.RestartGateways(ctx); err != nil {
		return nil, err
	}

	k := &Keyspace{Cluster: c}
	if k.App, err = c.AddEtcdApp(ctx, name); err != nil {
		return nil, err
	}
	if k.Rows, err = client.DialDir(ctx, c.Path("admin"), client.Options{Keyspace: name}); err != nil {
		return nil, err
	}
	return k, nil
}

// Close removes the application, so that the gateways close its port.
func (k *Keyspace) Close() error {
	k.Rows.Close()
	_, err := k.Cluster.Run(k.Cluster.t.Context(), "app", "remove", k.Name, "--yes")
	if err != nil && strings.Contains(err.Error(), "stored, but not confirmed") {
		return nil // a fault has stopped a server, and the application is removed all the same
	}
	return err
}

// Keyspace is Open for the length of the test.
func (c *Cluster) Keyspace(gatewayFlags ...string) *Keyspace {
	k, err := c.Open("app", gatewayFlags...)
	require.NoError(c.t, err)
	c.t.Cleanup(k.Rows.Close)
	return k
}

// Client returns etcd's client with the application's certificate, for the length of the test.
func (k *Keyspace) Client(endpoints ...string) *clientv3.Client {
	c, err := k.dial(endpoints...)
	require.NoError(k.Cluster.t, err)
	k.Cluster.t.Cleanup(func() { _ = c.Close() }) // it only ends streams
	return c
}

func (k *Keyspace) dial(endpoints ...string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{Endpoints: endpoints, TLS: k.TLS, Logger: zap.NewNop()})
}
