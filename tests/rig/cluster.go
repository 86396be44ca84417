package rig

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/process"
)

// storesPerMachine divides a store's default memory, because tests run side by side.
const storesPerMachine = 4

// Options describes a cluster. The zero value is one scheduler and one store, without TLS.
type Options struct {
	Schedulers int
	Stores     int // regions have three replicas, or one on each store if there are fewer

	// TLS secures every port. Each server gets a certificate of its own, under its name.
	TLS bool

	// These are called once for each server, before its first start. Stores count from 0.
	AdjustScheduler func(*server.Options)
	AdjustStore     func(i int, o *node.Options)
}

// Cluster is schedulers and stores in the test's process. A test stops a server with its own Close
// or Kill. The server keeps its directory and its ports for the next start.
type Cluster struct {
	Schedulers []*server.Server
	Stores     []*node.Node

	// Certs also has one certificate for each role, named after it. It is empty without TLS.
	Certs authority.Dir

	t                testing.TB
	portOffset       int
	schedulerOptions []server.Options
	storeOptions     []node.Options
}

// SchedulerName returns the name of a scheduler and of its certificate.
func SchedulerName(i int) string { return fmt.Sprint("scheduler-", i) }

// StoreName returns the name of a store's certificate.
func StoreName(i int) string { return fmt.Sprint("store-", i) }

// Context returns a context that ends a hanging call. Unlike t.Context, it outlasts the cleanups
// that are registered after it.
func Context(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 3*wait.Deadline)
	t.Cleanup(cancel)
	return ctx
}

// Start returns a cluster whose servers are ready.
func Start(t testing.TB, o Options) *Cluster {
	t.Helper()
	c := &Cluster{
		t:          t,
		Schedulers: make([]*server.Server, max(1, o.Schedulers)),
		Stores:     make([]*node.Node, max(1, o.Stores)),
	}

	var err error
	c.portOffset, err = process.FreeOffset(len(c.Stores))
	require.NoError(t, err)
	if o.TLS {
		c.Certs = authority.Dir(t.TempDir())
		require.NoError(t, c.Certs.Init(nil, CertificateLife))
	}

	for i := range c.Schedulers {
		c.schedulerOptions = append(c.schedulerOptions, c.configureScheduler(i, o.AdjustScheduler))
	}
	for i := range c.Stores {
		c.storeOptions = append(c.storeOptions, c.configureStore(i, o.AdjustStore))
	}

	// Cleanups run in reverse order, so the servers stop before their directories are removed.
	t.Cleanup(c.stop)
	for i := range c.Schedulers {
		c.StartScheduler(i)
	}
	for i := range c.Stores {
		c.StartStore(i)
	}
	c.WaitReady()
	return c
}

func (c *Cluster) configureScheduler(i int, adjust func(*server.Options)) server.Options {
	config := server.DefaultConfig()
	config.Name = SchedulerName(i)
	config.DataDir = c.t.TempDir()
	config.Security = c.serverTLS(config.Name, authority.Scheduler)
	config.ClientURLs = url(config.Security, c.Addr(SchedulerPort, i))
	config.StatusAddr = c.Addr(SchedulerStatusPort, i)
	config.Replication.MaxReplicas = uint64(min(3, len(c.Stores)))

	if len(c.Schedulers) > 1 {
		var members []string
		for m := range c.Schedulers {
			members = append(members, SchedulerName(m)+"="+url(config.Security, c.Addr(PeerPort, m)))
		}
		config.InitialCluster = strings.Join(members, ",")
		config.PeerURLs = url(config.Security, c.Addr(PeerPort, i))
	}

	o := server.Options{Config: config, Host: server.Host{NoSync: true}}
	lengthenLease(&o)
	if adjust != nil {
		adjust(&o)
	}
	return o
}

// lengthenLease keeps a single scheduler in its term while a busy machine stalls the test. No other
// scheduler waits for its lease.
func lengthenLease(o *server.Options) {
	if o.Config.PeerURLs == "" {
		o.Config.Lease = server.MaxLease
	}
}

func (c *Cluster) configureStore(i int, adjust func(int, *node.Options)) node.Options {
	config := node.DefaultConfig()
	config.Storage.DataDir = c.t.TempDir()
	config.Storage.ReserveSpace = 0
	config.Security = c.serverTLS(StoreName(i), authority.Store)
	config.Server.Addr = c.Addr(StorePort, i)
	config.Server.StatusAddr = c.Addr(StoreStatusPort, i)
	config.PD.Endpoints = c.Endpoints()

	o := node.Options{Config: config}
	if adjust != nil {
		adjust(i, &o)
	}

	// The least memory depends on the engine, which the test may just have chosen.
	if o.Config.Storage.MemoryLimit == 0 {
		o.Config.Storage.MemoryLimit = node.DefaultMemoryLimit(&o.Config, storesPerMachine)
	}
	return o
}

// StartScheduler starts a scheduler that the test has stopped. Changes also apply to later starts.
func (c *Cluster) StartScheduler(i int, changes ...func(*server.Config)) {
	c.t.Helper()
	for _, change := range changes {
		change(&c.schedulerOptions[i].Config)
	}

	s, err := server.Start(Context(c.t), c.schedulerOptions[i])
	require.NoError(c.t, err)
	c.Schedulers[i] = s
}

// StartStore starts a store that the test has stopped. Changes also apply to later starts.
func (c *Cluster) StartStore(i int, changes ...func(*node.Config)) {
	c.t.Helper()
	for _, change := range changes {
		change(&c.storeOptions[i].Config)
	}

	s, err := node.Start(Context(c.t), c.storeOptions[i])
	require.NoError(c.t, err)
	c.Stores[i] = s
}

// ReplaceScheduler stops the only scheduler if it runs. It then starts one with an empty directory,
// which recovers the cluster's state from the stores.
func (c *Cluster) ReplaceScheduler() {
	c.t.Helper()
	lost := c.Schedulers[0]
	require.NoError(c.t, lost.Close(Context(c.t)))

	c.StartScheduler(0, func(config *server.Config) {
		config.DataDir = c.t.TempDir()
		config.RecoverClusterID = lost.ClusterID()
	})
}

// WaitReady waits until every scheduler has joined the cluster and every store is ready.
func (c *Cluster) WaitReady() {
	c.t.Helper()
	for i, s := range c.Schedulers {
		wait.Until(c.t, SchedulerName(i)+" has joined", func() bool { return s.ClusterID() != 0 })
	}
	for i, s := range c.Stores {
		wait.Until(c.t, StoreName(i)+" is ready", s.Ready)
	}
}

// stop kills the stores, because draining them would wait for clients and for lost majorities.
func (c *Cluster) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), wait.Deadline)
	defer cancel()

	for _, s := range c.Stores {
		if s != nil {
			assert.NoError(c.t, s.Kill(ctx))
		}
	}
	for _, s := range c.Schedulers {
		if s != nil {
			assert.NoError(c.t, s.Close(ctx))
		}
	}
}
