package embedded

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// Cluster is a running scheduler and its stores. Its methods are safe for concurrent use.
type Cluster struct {
	options   Options
	scheduler *server.Server
	stores    []*node.Node

	failed       chan error
	stopWatching context.CancelFunc
}

// Start starts a cluster and returns when all stores have registered. A client can be used at
// once: its first requests wait for a leader. ctx limits only the start; Close stops the cluster.
func Start(ctx context.Context, o Options) (_ *Cluster, err error) {
	o = o.withDefaults()
	if err := o.prepare(); err != nil {
		return nil, err
	}
	watching, stop := context.WithCancel(context.Background())
	c := &Cluster{options: o, failed: make(chan error, 1+o.Stores), stopWatching: stop}
	defer func() {
		if err != nil {
			_ = c.Close(context.WithoutCancel(ctx)) // report the first error
		}
	}()
	if c.scheduler, err = server.Start(ctx, server.Options{Config: o.schedulerConfig(), Logger: o.Logger, LogLevel: o.LogLevel}); err != nil {
		return nil, err
	}
	go c.watch(watching, c.scheduler.Done())
	for i := range o.Stores { // one at a time, so that ids follow the order of the directories
		s, err := c.startStore(ctx, i)
		if err != nil {
			return nil, err
		}
		c.stores = append(c.stores, s)
		go c.watch(watching, s.Done())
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
	return o.checkSpace(vfs.Default.GetDiskUsage)
}

func (c *Cluster) startStore(ctx context.Context, i int) (*node.Node, error) {
	o := c.options
	config := o.storeConfig(i)
	config.PD.Endpoints = []string{c.Endpoint()}
	s, err := node.Start(ctx, node.Options{Config: config, Logger: o.Logger, LogLevel: o.LogLevel, GitHash: o.GitHash, NewRaft: o.NewRaft})
	var taken *node.AddressTaken
	if errors.As(err, &taken) && taken.Ours == 0 { // an empty directory at a known store's address
		return nil, missingDir(config.Storage.DataDir, fmt.Sprintf("it held store %d", taken.Store))
	}
	return s, err
}

func (c *Cluster) watch(ctx context.Context, done <-chan error) {
	select {
	case err := <-done:
		c.failed <- err // buffered for every watcher
	case <-ctx.Done():
	}
}

// Endpoint returns the scheduler's host:port, which TiKV's clients call the PD address.
func (c *Cluster) Endpoint() string { return c.scheduler.Addr() }

// Client returns a new client of the cluster. The caller must close it.
func (c *Cluster) Client(ctx context.Context) (*client.Client, error) {
	return client.Dial(ctx, []string{c.Endpoint()}, nil, client.Options{Logger: c.options.Logger})
}

// Scheduler returns the running scheduler.
func (c *Cluster) Scheduler() *server.Server { return c.scheduler }

// Stores returns the running stores in the order of their directories.
func (c *Cluster) Stores() []*node.Node { return slices.Clone(c.stores) }

// Done returns a channel that receives the fatal errors of the scheduler and the stores, in place
// of their own Done channels. It is never closed. After a fatal error, Close may hang on the disk.
func (c *Cluster) Done() <-chan error { return c.failed }

// Close stops the stores together, then the scheduler. Requests in progress may finish until ctx
// ends. The directory is kept. Close may be called more than once.
func (c *Cluster) Close(ctx context.Context) error {
	c.stopWatching()
	if level := c.options.LogLevel; level != nil {
		level.Set(max(level.Level(), slog.LevelError))
	}
	err := node.CloseAll(ctx, c.stores...)
	if c.scheduler != nil {
		err = errors.Join(err, c.scheduler.Close(ctx))
	}
	return err
}
