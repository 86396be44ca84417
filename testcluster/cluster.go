package testcluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
)

// Cluster is a scheduler and its stores that run until the test ends.
type Cluster struct {
	t        testing.TB
	stores   int
	patience time.Duration // limits each call
	output   *output
	log      *slog.Logger
	network  *network
	clock    *clock
	memory   vfs.FS // of all stores; nil on disk
	cluster  *embedded.Cluster
	clients  *clients

	closed   chan struct{}
	watching sync.WaitGroup

	mu   sync.Mutex // held during each control
	kind kind.Kind  // as the scheduler last reported it
}

// clients are those that a cluster has handed out.
type clients struct {
	shared      *client.Client   // nil if the start has failed
	inKeyspaces []*client.Client // guarded by Cluster.mu
}

func (c *clients) close() {
	if c.shared != nil {
		c.shared.Close()
	}
	for _, kv := range c.inKeyspaces {
		kv.Close()
	}
}

// Start starts a cluster and returns when it serves requests. It is closed when the test ends.
func Start(t testing.TB, opts ...Option) *Cluster {
	t.Helper()
	o, err := newOptions(opts)
	if err != nil {
		t.Fatalf("testcluster: Start: %v", err)
	}
	c := &Cluster{t: t, stores: o.stores, patience: time.Minute, output: &output{to: o.logs}, clock: &clock{Env: env.Real()},
		clients: new(clients), closed: make(chan struct{}), kind: kind.Undecided}
	if !o.onDisk {
		c.memory = memoryDisk{vfs.NewMem()}
	}
	level := new(slog.LevelVar)
	c.log = slog.New(slog.NewTextHandler(c.output, &slog.HandlerOptions{Level: level}))
	dir := t.TempDir() // before Cleanup, so that it is removed after Close
	t.Cleanup(c.Close)
	c.control("Start", func(ctx context.Context) error {
		return c.start(ctx, embedded.Options{Dir: dir, Stores: o.stores, Engine: string(o.engine), Logger: c.log, LogLevel: level,
			GCLifeTime: o.life, AdjustScheduler: c.adjustScheduler, AdjustStore: c.adjustStore})
	})
	if o.raw {
		c.SplitRaw()
	}
	return c
}

func (c *Cluster) start(ctx context.Context, o embedded.Options) (err error) {
	if c.network, err = newNetwork(1 + c.stores); err != nil {
		return err
	}
	if c.cluster, err = embedded.Start(ctx, o); err != nil {
		return err
	}
	c.watching.Go(c.watch)
	if err := c.cluster.WaitReady(ctx); err != nil {
		return err
	}
	if err := retry(ctx, c.joined); err != nil {
		return err
	}
	c.clients.shared, err = c.cluster.Client(ctx)
	return err
}

// joined returns an error until all stores are ready. Only then can they restart without the scheduler.
func (c *Cluster) joined() error {
	for _, s := range c.cluster.Stores() {
		if !s.Ready() {
			return fmt.Errorf("store %d is not ready", s.StoreID())
		}
	}
	return nil
}

// watch fails the test at each fatal error of a member.
func (c *Cluster) watch() {
	for !c.isClosed() || len(c.cluster.Done()) > 0 {
		select {
		case err := <-c.cluster.Done():
			c.t.Errorf("testcluster: a member of the cluster failed: %v", err)
		case <-c.closed:
		}
	}
}

// Endpoint returns the scheduler's host:port, which TiKV's clients call the PD address.
func (c *Cluster) Endpoint() string { return c.cluster.Endpoint() }

// Client returns a client that is closed with the cluster. Every call returns the same one; for
// another, pass Endpoint to [client.Dial]. Its first Put makes the cluster transactional, unless the
// cluster has the option [Raw].
func (c *Cluster) Client() *client.Client { return c.clients.shared }

// control runs one call of the test, and ends the test if that fails.
func (c *Cluster) control(name string, do func(context.Context) error) {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosed() {
		c.t.Fatalf("testcluster: %s: the cluster is closed", name)
	}
	c.log.Info("test calls " + name)
	ctx, cancel := context.WithTimeout(context.Background(), c.patience) // t.Context ends before the cleanups
	defer cancel()
	if err := do(ctx); err != nil {
		c.t.Fatalf("testcluster: %s: %v", name, err)
	}
}

func (c *Cluster) isClosed() bool {
	select {
	case <-c.closed:
		return true
	default:
		return false
	}
}

// Close stops the cluster before the test ends. Most tests need not call it, and a second call
// does nothing.
func (c *Cluster) Close() {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosed() {
		return
	}
	c.clients.close()
	c.log.Info("test closes the cluster")
	last := c.output.close() // the members are about to complain of losing each other
	if err := c.stop(); err != nil {
		c.t.Errorf("testcluster: Close: %v", err)
	}
	c.memory = nil // the test may keep c for long
	close(c.closed)
	c.watching.Wait()
	if c.t.Failed() && last != "" {
		c.t.Logf("testcluster: the end of the cluster's log:\n%s", last)
	}
}

// stop kills all members. Draining them would wait for clients and for lost majorities.
func (c *Cluster) stop() (err error) {
	if c.network != nil {
		c.network.close()
	}
	if c.cluster == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for i := range c.stores {
		if c.cluster.Store(i) != nil {
			err = errors.Join(err, c.cluster.KillStore(ctx, i))
		}
	}
	return errors.Join(err, c.cluster.Close(ctx))
}
