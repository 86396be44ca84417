package embedded

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// Cluster is running schedulers and their stores. Its methods are safe for concurrent use.
type Cluster struct {
	options   Options
	endpoints []string

	changing   sync.Mutex                       // held while a member starts or stops
	schedulers atomic.Pointer[[]*server.Server] // nil while they are stopped
	stores     []atomic.Pointer[node.Node]      // likewise

	failed       chan error
	watching     context.Context // ends with Close
	stopWatching context.CancelFunc
}

// Start starts a cluster and returns when all stores have registered. A client can be used at
// once: its first requests wait for a leader. ctx limits only the start; Close stops the cluster.
func Start(ctx context.Context, o Options) (_ *Cluster, err error) {
	o = o.withDefaults()
	if err := o.prepare(); err != nil {
		return nil, err
	}
	c := &Cluster{options: o, stores: make([]atomic.Pointer[node.Node], o.Stores), failed: make(chan error, o.Schedulers+o.Stores)}
	c.watching, c.stopWatching = context.WithCancel(context.Background())
	defer func() {
		if err != nil {
			_ = c.Close(context.WithoutCancel(ctx)) // report the first error
		}
	}()
	if err := c.StartScheduler(ctx); err != nil {
		return nil, err
	}
	for _, s := range c.Schedulers() {
		c.endpoints = append(c.endpoints, s.Addr())
	}
	for i := range o.Stores { // one at a time, so that ids follow the order of the directories
		if err := c.StartStore(ctx, i); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// prepare checks that the cluster can start, and creates its directory.
func (o Options) prepare() error {
	if o.Dir == "" {
		return errors.New("the cluster's directory is not set")
	}
	if err := o.Validate(); err != nil {
		return err
	}
	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return err
	}
	if err := o.checkPorts(); err != nil {
		return err
	}
	if err := o.checkSpace(vfs.Default.GetDiskUsage); err != nil {
		return err
	}
	return o.recordOffset()
}

// Endpoint returns the first scheduler's host:port, which TiKV's clients call the PD address.
func (c *Cluster) Endpoint() string { return c.endpoints[0] }

// Endpoints returns the host:port of every scheduler.
func (c *Cluster) Endpoints() []string { return slices.Clone(c.endpoints) }

// Client returns a new client of the cluster. The caller must close it.
//
// A new cluster becomes transactional with the client's first Put or transaction. For raw keys, give
// [Cluster.Endpoints] and the option RawOnly to [client.Dial].
func (c *Cluster) Client(ctx context.Context) (*client.Client, error) {
	return client.Dial(ctx, c.Endpoints(), nil, client.Options{Logger: c.options.Logger})
}

// Stores returns the running stores in the order of their directories.
func (c *Cluster) Stores() (running []*node.Node) {
	for i := range c.stores {
		if s := c.Store(i); s != nil {
			running = append(running, s)
		}
	}
	return running
}

// Store returns store i, counted from 0, or nil if no such store runs.
func (c *Cluster) Store(i int) *node.Node {
	if i < 0 || i >= len(c.stores) {
		return nil
	}
	return c.stores[i].Load()
}

// Done returns a channel that receives the fatal errors of the scheduler and the stores, in place
// of their own Done channels. It is never closed. After a fatal error, Close may hang on the disk.
func (c *Cluster) Done() <-chan error { return c.failed }

// Close stops the stores together, then the scheduler. Requests in progress may finish until ctx
// ends. The directory is kept. Close may be called more than once.
func (c *Cluster) Close(ctx context.Context) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	c.stopWatching()
	if level := c.options.LogLevel; level != nil {
		level.Set(max(level.Level(), slog.LevelError))
	}
	err := node.CloseAll(ctx, c.Stores()...)
	return errors.Join(err, closeSchedulers(ctx, c.Schedulers()))
}
