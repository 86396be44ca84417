package client

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/kv/client/driver"
	"github.com/flotillakv/flotilla/kv/client/internal/cache"
	"github.com/flotillakv/flotilla/kv/client/internal/connections"
	"github.com/flotillakv/flotilla/kv/client/internal/scope"
	"github.com/flotillakv/flotilla/kv/client/internal/tasks"
)

// Client reads and writes a cluster's keys. It is safe for concurrent use, and should be shared.
//
// An application needs [Client.Get], [Client.Put], [Client.Delete], [Client.Scan], [Client.Update],
// [Client.View] and [Client.Watch]; the package comment introduces them. BatchPut, BatchPutTTL,
// BatchDelete, CompareAndSwap, CompareAndDelete, DeleteRange, GetKeyTTL and Checksum are only for raw
// keys. History, Locks and LockWaits are for tools that inspect a cluster.
type Client struct {
	pair     *pair  // nil unless Options.OtherSite is set, and then the only field in use
	promoted uint64 // Standby.Promoted of the cluster, if a pair has chosen it

	options    Options
	locator    closing
	regions    *cache.Cache
	stores     *connections.Pool
	scope      *scope.Scope
	tickets    atomic.Uint64 // spreads requests over connections
	followUps  tasks.Background
	holders    holderChecks
	heartbeats tasks.Delayed
	replicas   replicaChooser
	recent     staleClock
	starved    atomic.Pointer[time.Time] // when readers last kept a transaction from committing

	decidedCluster, transactionalCluster atomic.Bool // as far as the client knows; see kind.go

	ctx       context.Context // of streams, look-ups and pauses; ends with Close
	cancel    context.CancelCauseFunc
	following sync.WaitGroup // the watch of the topology
	once      sync.Once
	owned     func() // closes the scheduler client that Dial opened
}

// region is a region with the peer that gets its requests.
type region = cache.Region

// New returns a client that finds regions and stores through l. It connects on first use.
// Most programs call [Dial] instead.
func New(l driver.Locator, o Options) *Client {
	o = o.withDefaults()
	c := &Client{options: o, scope: scope.New(o.Keyspace, o.AllKeyspaces, l, o.Env), owned: func() {}}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	c.locator = closing{Locator: l, client: c.ctx}
	c.followUps.Env, c.followUps.Client = c.options.Env, c.ctx
	c.regions = cache.New(c.locator, c.options.ClusterID, c.options.Env)
	c.stores = &connections.Pool{
		Client: c.ctx, ErrClosed: ErrClosed, Locator: c.locator, Regions: c.regions, ClusterID: o.ClusterID,
		Connections: o.Connections, DialOptions: o.dialOptions(), Patience: o.Patience, Silence: o.Silence, Env: o.Env, Logger: o.Logger,
	}
	c.heartbeats = tasks.Delayed{Env: o.Env, Client: c.ctx, Interval: heartbeatInterval / 2}
	c.recent.Env = c.options.Env
	c.replicas = replicaChooser{Env: c.options.Env, Zone: o.Zone, Store: c.locator.Store, Patience: c.options.Silence}
	if s, ok := l.(locator); ok && !o.NoWatch {
		c.following.Go(func() { c.stores.FollowTopology(s.scheduler) })
	}
	return c
}

// Close waits up to two seconds for finished transactions to remove their remaining locks,
// then closes the connections. Operations in progress fail with [ErrClosed], or with
// [*OutcomeUnknown] if they have already sent a write.
func (c *Client) Close() {
	if c.pair != nil {
		c.pair.close()
		return
	}
	c.once.Do(func() {
		c.followUps.Wait()
		c.cancel(ErrClosed)
		c.following.Wait()
		c.stores.Close()
		c.owned()
	})
}
