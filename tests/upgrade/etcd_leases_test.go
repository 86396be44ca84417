package upgrade_test

import (
	"context"
	"fmt"
	"os/exec"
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

// Leases and watches last while gateways of both releases serve a keyspace, and while that keyspace
// is upgraded. From then on, the old gateway rejects it.
func TestEtcdLeasesSurviveTheUpgradeOfGatewaysAndKeyspace(t *testing.T) {
	t.Parallel()
	c, _, _ := startWith(t, shape{engine: "pebble"}.options(t, fourth.binary(t)))
	ctx := within(t, 5*time.Minute)
	require.NoError(t, c.CreateEtcdKeyspace(ctx, "etcd"))
	for range 3 {
		_, err := c.StartEtcdGateway(ctx, "etcd")
		require.NoError(t, err)
	}

	l := startLeaseLoad(ctx, t, c.Gateways)
	for _, role := range append([]*process.Role{c.Scheduler}, c.Stores...) {
		replace(t, c, role, current(t))
	}
	for i, g := range c.Gateways[:2] {
		replace(t, c, g.Role, current(t))
		l.requireOnlyAbandonedLeasesEnd(l.clients[i], l.clients[2])
	}

	old := c.Gateways[2]
	wait.Until(t, "the command names only the old gateway", func() bool {
		out, _ := c.Run(ctx, "keyspace", "upgrade", "etcd", "--dry-run", "-o", "json")
		return strings.Contains(string(out), `"upgraded":false,"changed":false,"old_gateways":["`+old.Address+`"]`)
	})
	_, err := c.Run(ctx, "keyspace", "upgrade", "etcd", "--yes")
	require.ErrorContains(t, err, old.Address)
	require.NoError(t, old.WaitEtcd(ctx))
	requireEtcdKeys(t, l.watches[2], l.created.Load()) // the rejection will end this watch

	out, err := c.Run(ctx, "keyspace", "upgrade", "etcd", "--yes", "--force", "-o", "json")
	require.NoError(t, err)
	require.Contains(t, string(out), `"upgraded":true,"changed":true`)
	require.Error(t, process.ReadEtcd(ctx, old.Etcd))
	l.requireRejection(l.clients[2])
	l.requireOnlyAbandonedLeasesEnd(l.clients[:2]...)

	// An old gateway that starts later does not read the entry of the upgrade, which is folded.
	replace(t, c, old.Role, fourth.binary(t))
	l.requireRejection(l.clients[2])
	l.requireOnlyAbandonedLeasesEnd(l.clients[:2]...)

	for _, g := range []*process.Gateway{old, c.Gateways[0], c.Gateways[1]} {
		replace(t, c, g.Role, current(t))
	}
	l.requireOnlyAbandonedLeasesEnd(l.clients...)

	l.stopWriting()
	for _, watch := range l.watches[:2] {
		requireEtcdKeys(t, watch, l.created.Load())
	}
}

// A cluster of the fourth release can return to it, until an administrator decides otherwise.
func TestAnOldClusterUpgradesNoEtcdKeyspaceByItself(t *testing.T) {
	t.Parallel()
	c, _, _ := start(t, fourth.binary(t), 1)
	for _, role := range c.Roles() {
		replace(t, c, role, current(t))
	}
	flotilla := func(args ...string) string {
		out, err := exec.CommandContext(within(t, time.Minute), current(t), append(args, c.Flags()...)...).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}

	require.Contains(t, flotilla("keyspace", "create", "created", "--etcd", "--yes"), "flotilla keyspace upgrade created")
	backups := t.TempDir()
	flotilla("backup", "create", backups, "--keyspace", "created", "--state-dir", t.TempDir())
	flotilla("restore", backups, "--keyspace", "restored", "--state-dir", t.TempDir())

	for _, name := range []string{"created", "restored"} {
		require.Contains(t, flotilla("keyspace", "upgrade", name, "--dry-run"), "is not upgraded")
		require.Contains(t, flotilla("keyspace", "upgrade", name, "--yes"), "gateways of 0.5.0 and earlier reject it")
		require.Contains(t, flotilla("keyspace", "upgrade", name), "is upgraded already")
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

func (l *leaseLoad) requireRejection(old *clientv3.Client) {
	l.t.Helper()
	const advice = "unknown format: upgrade Flotilla"
	_, err := old.Get(l.ctx, "rejected")
	require.ErrorContains(l.t, err, advice)
	_, err = old.Put(l.ctx, "rejected", "")
	require.ErrorContains(l.t, err, advice)
}
