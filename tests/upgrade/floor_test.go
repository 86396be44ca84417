package upgrade_test

import (
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/tests/process"
)

// A cluster of the last release that has used no feature above level 2 reaches the floor by itself,
// although one of its stores is down. It has five replicas, so that another store can restart.
func TestRollingUpgradeOfAClusterBelowTheFloor(t *testing.T) {
	t.Parallel()

	// A scheduler of the last release would wait for this store, so the scheduler is upgraded first.
	t.Run("a store is down since an older release", func(t *testing.T) {
		t.Parallel()
		b, down := startBelowTheFloor(t, shape{stores: 5})
		older := b.asOlderRelease(down.id)
		require.NoError(t, b.scheduler.PutStore(within(t, time.Minute), older))

		b.upgradeRunning(b.Scheduler, b.Stores[0])
		b.requireFloor(down)
		b.upgradeRunning(b.Stores[1:4]...)
		require.ErrorContains(t, b.scheduler.PutStore(within(t, time.Minute), older), feature.TooOld)
		b.rejoinAndDowngrade(down)
	})

	t.Run("the stores are upgraded first", func(t *testing.T) {
		skipIfShort(t)
		t.Parallel()
		b, down := startBelowTheFloor(t, shape{stores: 5, members: 3, tls: true})
		b.upgradeRunning(b.Stores[0])
		b.requireFloor(down)
		b.upgradeRunning(b.Stores[1:4]...)
		b.upgradeRunning(b.Roles()[:3]...)
		b.rejoinAndDowngrade(down)
	})
}

// From level 4 on, a new scheduler must expect that a cluster has keyspaces or permissions. It must
// still take over one that has neither, however that cluster has reached the floor.
func TestAClusterWithoutKeyspacesOutlastsItsSchedulerAroundTheUpgrade(t *testing.T) {
	t.Parallel()
	for name, upgraded := range map[string]func(*process.Cluster) []*process.Role{
		"raised by this checkout":    (*process.Cluster).Roles,
		"raised by the last release": func(c *process.Cluster) []*process.Role { return c.Stores },
		"not raised yet":             func(*process.Cluster) []*process.Role { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			c, s, dir := start(t, released(t), 3)
			ctx, kv := within(t, 5*time.Minute), dial(t, c)
			require.NoError(t, kv.Put(ctx, []byte("a"), []byte("before")))
			require.NoError(t, c.Split(ctx, []byte("m")))
			for _, role := range upgraded(c) {
				replace(t, c, role, current(t))
			}

			loseScheduler(t, c, dir, s.ClusterID(), current(t))
			awaitFormat(t, c, dir, feature.Format(feature.Floor))
			kv = dial(t, c)
			wait.NoError(t, "the cluster takes a write", func() error { return kv.Put(ctx, []byte("z"), []byte("after")) })
			requireValue(t, kv, "a", "before")
			wait.NoError(t, "the cluster is healthy", func() error {
				_, err := c.Run(ctx, "status", "--check")
				return err
			})
		})
	}
}

// A downStore is the last store of a bank, which is stopped during the upgrade.
type downStore struct {
	*process.Role
	id       uint64
	identity string // the file, as the store has left it
}

func startBelowTheFloor(t *testing.T, s shape) (*bank, downStore) {
	b := startBank(t, released(t), s)
	awaitFormat(t, b.Cluster, b.dir, feature.Format(2))
	require.NoError(t, b.orders.Stop(within(t, time.Minute))) // some would wait for the store

	last := b.Stores[len(b.Stores)-1]
	status, err := last.StoreStatus(within(t, time.Minute))
	require.NoError(t, err)
	require.NoError(t, last.Stop(30*time.Second))
	b.serve()
	return b, downStore{last, status.StoreID, identity(t, b.dir, last.Name, "STORE")}
}

// asOlderRelease returns what a store would register with the release before the floor.
func (b *bank) asOlderRelease(id uint64) *metapb.Store {
	store, err := b.scheduler.GetStore(within(b.t, time.Minute), id)
	require.NoError(b.t, err)
	store.XXX_unrecognized = kind.Append(kind.AppendLevel(nil, feature.Floor-1), kind.Transactional)
	return store
}

// upgradeRunning upgrades roles like roll, but does not wait for the replicas of the store that is down.
func (b *bank) upgradeRunning(roles ...*process.Role) {
	t := b.t
	t.Helper()
	for _, role := range roles {
		require.NoError(t, role.Stop(30*time.Second))
		run(t, b.Cluster, role, current(t))
		require.NoError(t, role.WaitReady(within(t, time.Minute)))
		b.serve()
	}
}

// requireFloor requires that all running servers, of either release, have recorded the floor.
func (b *bank) requireFloor(down downStore) {
	t := b.t
	t.Helper()
	config, err := b.scheduler.GetClusterConfig(within(t, time.Minute))
	require.NoError(t, err)
	require.EqualValues(t, feature.Floor, kind.InForce(config.XXX_unrecognized))

	wait.Until(t, "the directories of the running servers have the floor's format", func() bool {
		return !slices.ContainsFunc(identities(t, b.Cluster, b.dir), func(text string) bool {
			return text != down.identity && !hasFormat(text, feature.Format(feature.Floor))
		})
	})
}

// rejoinAndDowngrade upgrades the store that was down, and uses features that are new to the cluster.
// They must also work when all servers have gone back to the last release.
func (b *bank) rejoinAndDowngrade(down downStore) {
	t := b.t
	run(t, b.Cluster, down.Role, current(t))
	require.NoError(t, down.WaitReady(within(t, time.Minute)))
	require.NoError(t, b.WaitCaughtUp(within(t, time.Minute)))
	awaitFormat(t, b.Cluster, b.dir, feature.Format(feature.Floor))
	b.startOrders()

	b.startLocking()
	b.gainKeyspace()
	b.requireExpiry()

	b.roll(released(t), b.Roles()...)
	b.requireExpiry()
	b.finish()
}
