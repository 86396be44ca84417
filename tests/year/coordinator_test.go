//go:build linux

package year

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// lockTime is the time to live of leases and locks, as the manual recommends it.
const lockTime = 15 * time.Second

const coordinatorName = "etcd's client"

// A coordinator is an ordinary program on etcd's client. It counts, watches, and holds a lease.
type coordinator struct {
	*counter
	client            *clientv3.Client
	writers, watchers *crew

	renewals atomic.Int64 // of the lease, since the start

	// lost reports the end of the lease.
	lost func(format string, args ...any)
}

func newCoordinator(t *testing.T, p *pulses, app string) *coordinator {
	return &coordinator{counter: newCounter(t, p, app), lost: t.Errorf}
}

func (c *coordinator) start(config clientv3.Config) {
	// Only these settings make the client notice a silent server. gRPC allows no shorter interval.
	config.DialKeepAliveTime, config.DialKeepAliveTimeout = 10*time.Second, 3*time.Second
	client, err := clientv3.New(config)
	require.NoError(c.t, err)
	c.client, c.writers, c.watchers = client, newCrew(c.t), newCrew(c.t)

	var n, revision int64
	wait.NoError(c.t, c.name+" can read", func() error {
		return attempt(func(ctx context.Context) (err error) {
			n, revision, err = c.readAt(ctx)
			return err
		})(c.t.Context())
	})
	c.seen.Store(n)

	c.watchers.repeat(c.name+"'s watch", 50*time.Millisecond, func(ctx context.Context) error { return c.watch(ctx, &revision) })
	c.watchers.repeat(c.name+"'s lease", 50*time.Millisecond, c.holdLease)
	c.count(c.writers, c)
}

func (c *coordinator) stop() {
	c.writers.stop()
	c.awaitEvents()
	wait.Until(c.t, c.name+" has a lease", func() bool { return c.renewals.Swap(0) > 0 })
	c.watchers.stop()
	require.NoError(c.t, c.client.Close())
}

func (c *coordinator) readAt(ctx context.Context) (n, revision int64, _ error) {
	response, err := c.client.Get(ctx, "counter")
	if err != nil {
		return 0, 0, err
	}
	if len(response.Kvs) > 0 {
		n, err = strconv.ParseInt(string(response.Kvs[0].Value), 10, 64)
	}
	return n, response.Header.Revision, err
}

func (c *coordinator) read(ctx context.Context) (int64, error) {
	n, _, err := c.readAt(ctx)
	return n, err
}

// advance relies on the key's version, which counts its writes too.
func (c *coordinator) advance(ctx context.Context, from int64) error {
	response, err := c.client.Txn(ctx).If(clientv3.Compare(clientv3.Version("counter"), "=", from)).
		Then(clientv3.OpPut("counter", strconv.FormatInt(from+1, 10))).Commit()
	if err == nil && !response.Succeeded {
		return errors.New("the counter has changed")
	}
	return err
}

// watch requires a leader, so that a server which is cut off ends the watch.
func (c *coordinator) watch(ctx context.Context, revision *int64) error {
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()

	for response := range c.client.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(*revision+1)) {
		if err := response.Err(); err != nil {
			return err
		}
		for _, e := range response.Events {
			*revision = e.Kv.ModRevision
			if string(e.Kv.Key) == "counter" && e.Type == mvccpb.PUT {
				c.see(e.Kv.Version)
			}
		}
	}
	return nil
}

// holdLease returns when the client gives the lease up, or the cluster has ended it.
func (c *coordinator) holdLease(ctx context.Context) error {
	lease, err := c.client.Grant(ctx, int64(lockTime.Seconds()))
	if err != nil {
		return err
	}
	renewals, err := c.client.KeepAlive(ctx, lease.ID)
	if err != nil {
		return err
	}

	for range renewals {
		c.renewals.Add(1)
	}
	if ctx.Err() == nil {
		c.lost("%s has lost its lease at %s", c.name, time.Now().Format(time.TimeOnly))
	}
	return nil
}
