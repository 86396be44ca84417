package upgrade_test

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	leaseSeconds     = 5
	leasesPerGateway = 5
)

// Leases and watches last while gateways of both releases serve a keyspace. That keyspace begins with
// the first version of the rows, so the first new sequencer also upgrades it.
func TestEtcdLeasesSurviveTheUpgradeOfGatewaysAndKeyspace(t *testing.T) {
	t.Parallel()
	c, s, dir := startWith(t, shape{}.options(t, released(t)))
	ctx := within(t, 5*time.Minute)

	// A recovered scheduler does not know which release has created its cluster, so the last release
	// gives new keyspaces the first version.
	_, err := dial(t, c).Txn().Put(ctx, []byte("kind"), []byte("transactional"))
	require.NoError(t, err)
	loseScheduler(t, c, dir, s.ClusterID(), released(t))
	wait.NoError(t, "the keyspace is created", func() error { return c.CreateEtcdKeyspace(ctx, "etcd") })
	for range 3 {
		_, err := c.StartEtcdGateway(ctx, "etcd")
		require.NoError(t, err)
	}
	isUpgraded := func() bool {
		args := append([]string{"keyspace", "upgrade", "etcd", "--dry-run", "-o", "json"}, c.Flags()...)
		out, err := exec.CommandContext(ctx, released(t), args...).Output()
		require.NoError(t, err)
		return strings.Contains(string(out), `"upgraded":true`)
	}
	require.False(t, isUpgraded())

	l := startLeaseLoad(ctx, t, c.Gateways)
	for _, role := range append([]*process.Role{c.Scheduler}, c.Stores...) {
		replace(t, c, role, current(t))
	}
	for i, g := range c.Gateways[:2] {
		replace(t, c, g.Role, current(t))
		l.requireOnlyAbandonedLeasesEnd(l.clients[i], l.clients[2])
	}
	wait.Until(t, "the keyspace is upgraded", isUpgraded)

	replace(t, c, c.Gateways[1].Role, released(t))
	l.requireOnlyAbandonedLeasesEnd(l.clients...)

	for _, g := range c.Gateways[1:] {
		replace(t, c, g.Role, current(t))
	}
	wait.Until(t, "new values are compressed", func() bool { return compressedRows(ctx, t, c) > 0 })
	l.requireOnlyAbandonedLeasesEnd(l.clients...)

	l.stopWriting()
	for _, watch := range l.watches {
		requireEtcdKeys(t, watch, l.created.Load())
	}
}

// Stores of 0.6.0 have no sequencers, and its gateways elect one of themselves.
func TestEtcdKeyspaceIsServedInEveryOrderOfAnUpgrade(t *testing.T) {
	t.Parallel()

	// Each step has the roles that are upgraded together.
	for name, order := range map[string]func(*process.Cluster) [][]*process.Role{
		"gateways first": func(c *process.Cluster) [][]*process.Role {
			g := c.Gateways
			return [][]*process.Role{{g[0].Role}, {g[1].Role, g[2].Role}, append([]*process.Role{c.Scheduler}, c.Stores...)}
		},
		"host by host": func(c *process.Cluster) [][]*process.Role {
			g := c.Gateways
			return [][]*process.Role{{c.Scheduler, c.Stores[0], g[0].Role}, {c.Stores[1], g[1].Role}, {c.Stores[2], g[2].Role}}
		},
		"one store down": func(c *process.Cluster) [][]*process.Role {
			g := c.Gateways
			return [][]*process.Role{{c.Scheduler, c.Stores[0], g[0].Role}, {c.Stores[1], g[1].Role, g[2].Role}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, _, _ := startWith(t, shape{}.options(t, released(t)))
			ctx := within(t, 8*time.Minute)
			require.NoError(t, c.CreateEtcdKeyspace(ctx, "etcd"))
			for range 3 {
				_, err := c.StartEtcdGateway(ctx, "etcd")
				require.NoError(t, err)
			}

			// Without the third store, each restart of another one is an outage.
			steps, upgrade := order(c), replace
			if len(steps) < len(c.Stores) {
				require.NoError(t, c.Stores[2].Stop(30*time.Second))
				upgrade = func(t *testing.T, c *process.Cluster, role *process.Role, binary string) {
					require.NoError(t, role.Stop(30*time.Second))
					run(t, c, role, binary)
					require.NoError(t, role.WaitReady(ctx))
				}
			}

			l := startLeaseLoad(ctx, t, c.Gateways)
			for _, roles := range steps {
				for _, role := range roles {
					upgrade(t, c, role, current(t))
				}
				l.requireOnlyAbandonedLeasesEnd(l.clients...)
			}

			wait.Until(t, "a store commits the writes", func() bool {
				return slices.ContainsFunc(c.Stores, func(s *process.Role) bool {
					commits, _ := s.Metric(ctx, `flotilla_sequencer_commits_total{keyspace="etcd"}`) // 0 if it is down
					return commits > 30
				})
			})

			l.stopWriting()
			for _, watch := range l.watches {
				requireEtcdKeys(t, watch, l.created.Load())
			}
		})
	}
}

// leaseLoad writes, watches and renews leases through each gateway.
type leaseLoad struct {
	t       *testing.T
	ctx     context.Context
	clients []*clientv3.Client // one for each gateway
	watches []clientv3.WatchChan

	created     *atomic.Int64
	stopWriting func()
}

func startLeaseLoad(ctx context.Context, t *testing.T, gateways []*process.Gateway) *leaseLoad {
	ctx, cancel := context.WithCancel(ctx)
	l := &leaseLoad{t: t, ctx: ctx}

	var endpoints []string
	for _, g := range gateways {
		etcd := l.connect(g.Etcd)
		endpoints, l.clients = append(endpoints, g.Etcd), append(l.clients, etcd)
		l.watches = append(l.watches, etcd.Watch(ctx, "key/", clientv3.WithPrefix(), clientv3.WithRev(1)))
	}
	l.created, l.stopWriting = createEtcdKeys(ctx, l.connect(endpoints...))

	var renewers sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		l.stopWriting()
		renewers.Wait()
	})
	for i, etcd := range l.clients {
		for range leasesPerGateway {
			id := l.grant(etcd, "renewed/")
			renewers.Go(func() { l.keepAlive(id, i) })
		}
	}
	return l
}

func (l *leaseLoad) connect(endpoints ...string) *clientv3.Client {
	etcd, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()})
	require.NoError(l.t, err)
	l.t.Cleanup(func() { _ = etcd.Close() })
	return etcd
}

// grant creates a lease with one key under the prefix.
func (l *leaseLoad) grant(etcd *clientv3.Client, prefix string) clientv3.LeaseID {
	lease, err := etcd.Grant(l.ctx, leaseSeconds)
	require.NoError(l.t, err)
	_, err = etcd.Put(l.ctx, fmt.Sprint(prefix, lease.ID), "", clientv3.WithLease(lease.ID))
	require.NoError(l.t, err)
	return lease.ID
}

// keepAlive tries the same gateway first each time, so that a renewal through one release cannot hide
// a lost renewal through the other.
func (l *leaseLoad) keepAlive(id clientv3.LeaseID, preferred int) {
	for tick := time.Tick(time.Second / 2); l.ctx.Err() == nil; <-tick {
		for i := range l.clients {
			brief, cancel := context.WithTimeout(l.ctx, time.Second)
			_, err := l.clients[(preferred+i)%len(l.clients)].KeepAliveOnce(brief, id)
			cancel()
			if err == nil {
				break
			}
		}
	}
}

// requireOnlyAbandonedLeasesEnd takes a whole time to live, so the other leases depend on the
// renewals during the call.
func (l *leaseLoad) requireOnlyAbandonedLeasesEnd(grantors ...*clientv3.Client) {
	l.t.Helper()
	count := func(prefix string) int64 {
		response, err := l.clients[0].Get(l.ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
		require.NoError(l.t, err)
		return response.Count
	}

	goal := l.created.Load() + 30
	for _, etcd := range grantors {
		l.grant(etcd, "abandoned/")
	}
	wait.Until(l.t, "the abandoned leases end", func() bool { return count("abandoned/") == 0 })
	wait.Until(l.t, "the client creates more keys", func() bool { return l.created.Load() >= goal })
	require.EqualValues(l.t, leasesPerGateway*len(l.clients), count("renewed/"), "renewed leases have ended")
}
