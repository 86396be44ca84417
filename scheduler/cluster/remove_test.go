package cluster_test

import (
	"errors"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// A store goes in three steps: it is told to, its replicas move, it is removed; each
// is remembered by the next term.
func TestStoreLeavesForGood(t *testing.T) {
	kv := storage.NewMemory()
	c, ctx := bootstrapped(t, kv), t.Context()
	require.ErrorAs(t, c.RemoveStore(ctx, 3), new(*cluster.BadStore), "two stores are too few for three replicas")
	require.ErrorAs(t, c.RemoveStore(ctx, 9), new(*cluster.StoreNotFound))
	require.NoError(t, c.PutStore(ctx, store(4)))
	require.NoError(t, c.RemoveStore(ctx, 3))
	require.ErrorAs(t, c.RemoveStore(ctx, 2), new(*cluster.BadStore), "one that leaves does not count")
	c = load(t, kv)
	leaving := func() bool { s, err := c.Store(3); require.NoError(t, err); return s.Leaving() }
	require.True(t, leaving())
	require.NoError(t, c.PutStore(ctx, store(3)), "it may restart meanwhile")
	require.True(t, leaving())
	_, err := c.StoreHeartbeat(&pdpb.StoreStats{StoreId: 3})
	require.NoError(t, err)
	require.True(t, leaving())

	require.NoError(t, c.KeepStore(ctx, 3))
	require.False(t, leaving())
	require.NoError(t, c.RemoveStore(ctx, 3))
	removed, err := c.FinishRemovals(ctx)
	require.NoError(t, err)
	require.Empty(t, removed, "it holds a replica")

	require.NoError(t, c.RegionHeartbeat(report(func(r *pdpb.RegionHeartbeatRequest) {
		r.Region.RegionEpoch.ConfVer, r.Region.Peers[2] = 5, &metapb.Peer{Id: 49, StoreId: 4}
	})))
	kv.BeforeCommit(func(storage.Txn) error { return errors.New("no quorum") })
	_, err = c.FinishRemovals(ctx)
	require.Error(t, err)
	require.True(t, leaving())
	kv.BeforeCommit(nil)
	removed, err = c.FinishRemovals(ctx)
	require.NoError(t, err)
	require.Equal(t, []uint64{3}, removed)
	for _, c := range []*cluster.Cluster{c, load(t, kv)} {
		s, err := c.Store(3)
		require.NoError(t, err)
		require.True(t, s.Removed())
		require.ErrorAs(t, c.KeepStore(ctx, 3), new(*cluster.StoreRemoved))
		require.ErrorAs(t, c.PutStore(ctx, store(3)), new(*cluster.StoreRemoved))
	}
}

// A store whose disk is lost makes room for its successor at the same address, also when there
// is nowhere else to move its replicas to.
func TestADeadStoreIsReplacedAtItsAddress(t *testing.T) {
	kv, world, ctx := storage.NewMemory(), env.NewVirtual(start, 1), t.Context()
	bootstrapped(t, kv)
	c, err := cluster.Load(ctx, options(kv, world))
	require.NoError(t, err)
	successor := store(4)
	successor.Address = store(3).Address
	var refused *cluster.BadStore
	require.ErrorAs(t, c.PutStore(ctx, successor), &refused)
	require.Contains(t, refused.Why, "flotilla store remove 3")
	require.ErrorAs(t, c.RemoveStore(ctx, 3), &refused, "it may live")
	beat := func(ids ...uint64) {
		for _, id := range ids {
			_, err := c.StoreHeartbeat(&pdpb.StoreStats{StoreId: id})
			require.NoError(t, err)
		}
	}
	world.Advance(cluster.DisconnectedAfter + time.Second)
	beat(1, 2)
	require.ErrorAs(t, c.PutStore(ctx, successor), &refused, "it may come back")
	require.NoError(t, c.RemoveStore(ctx, 3))
	beat(3)
	require.ErrorAs(t, c.PutStore(ctx, successor), &refused, "it has come back")
	require.NoError(t, c.RemoveStore(ctx, 3), "it leaves already")
	world.Advance(cluster.DisconnectedAfter + time.Second)
	require.NoError(t, c.PutStore(ctx, successor))
}

// The stored regions of a new term may lack a replica that was added just before.
func TestAStoreIsNotRemovedOnTheWordOfLoadedRegions(t *testing.T) {
	kv := storage.NewMemory()
	c, ctx := bootstrapped(t, kv), t.Context()
	require.NoError(t, c.PutStore(ctx, store(4)))
	require.NoError(t, c.RemoveStore(ctx, 4))
	c = load(t, kv)
	for _, stats := range []*pdpb.StoreStats{{StoreId: 1}, {StoreId: 4, RegionCount: 1}, {StoreId: 4}} {
		_, err := c.StoreHeartbeat(stats)
		require.NoError(t, err)
		removed, err := c.FinishRemovals(ctx)
		require.NoError(t, err)
		require.Equal(t, stats.StoreId == 4 && stats.RegionCount == 0, len(removed) == 1, "after %v", stats)
	}
}

// A removed store tells its administrator that its directory can be deleted.
func TestAStoreIsNotRemovedWhileItsRegionsMayBeUnknown(t *testing.T) {
	kv, ctx := storage.NewMemory(), t.Context()
	require.NoError(t, storage.Replace(ctx, kv, storage.Put(storage.BootstrapPath, storage.EncodeNumber(cluster.FirstRegionLost))))
	c := load(t, kv)
	for id := range uint64(4) {
		require.NoError(t, c.PutStore(ctx, store(id+1)))
	}
	_, err := c.StoreHeartbeat(&pdpb.StoreStats{StoreId: 4, RegionCount: 1})
	require.NoError(t, err)
	require.NoError(t, c.RemoveStore(ctx, 4))
	removed, err := c.FinishRemovals(ctx)
	require.NoError(t, err)
	require.Empty(t, removed, "no region has reported to the recovered scheduler")

	require.NoError(t, c.RegionHeartbeat(report(func(*pdpb.RegionHeartbeatRequest) {})))
	removed, err = c.FinishRemovals(ctx)
	require.NoError(t, err)
	require.Equal(t, []uint64{4}, removed)
}

func TestARecoveredClusterLearnsOfLostStoresWithoutALeader(t *testing.T) {
	kv, ctx := storage.NewMemory(), t.Context()
	require.NoError(t, storage.Replace(ctx, kv, storage.Put(storage.BootstrapPath, storage.EncodeNumber(cluster.FirstRegionLost))))
	c := load(t, kv)
	require.NoError(t, c.PutStore(ctx, store(1)))
	require.ErrorAs(t, c.Destroy(ctx, []uint64{2}), new(*cluster.StoreNotFound))

	state := &raft_serverpb.RegionLocalState{Region: report(func(*pdpb.RegionHeartbeatRequest) {}).Region}
	replicas := &pdpb.StoreReport{PeerReports: []*pdpb.PeerReport{{}, {RegionState: state}}}
	require.True(t, c.LearnStores(replicas))
	require.False(t, c.LearnStores(replicas))

	require.NoError(t, c.Destroy(ctx, []uint64{2}))
	require.ErrorAs(t, load(t, kv).PutStore(ctx, store(2)), new(*cluster.StoreRemoved))
}

// Of a forgotten store nothing is left but that its id is refused, in later terms too.
func TestAForgottenStoreStaysRefused(t *testing.T) {
	kv := storage.NewMemory()
	c, ctx := bootstrapped(t, kv), t.Context()
	require.NoError(t, c.PutStore(ctx, store(4)))
	require.NoError(t, c.RemoveStore(ctx, 4))
	forgotten, named, err := c.ForgetRemoved(ctx)
	require.NoError(t, err)
	require.Empty(t, append(forgotten, named...), "it leaves, and is not removed yet")
	_, err = c.StoreHeartbeat(&pdpb.StoreStats{StoreId: 4})
	require.NoError(t, err)
	_, err = c.FinishRemovals(ctx)
	require.NoError(t, err)
	require.NoError(t, c.Destroy(ctx, []uint64{3}))

	kv.BeforeCommit(func(storage.Txn) error { return errors.New("no quorum") })
	_, _, err = c.ForgetRemoved(ctx)
	require.Error(t, err)
	require.Len(t, c.Stores(), 4)
	kv.BeforeCommit(nil)
	forgotten, named, err = c.ForgetRemoved(ctx)
	require.NoError(t, err)
	require.Equal(t, []uint64{4}, forgotten)
	require.Equal(t, []uint64{3}, named, "a region names it")
	for _, c := range []*cluster.Cluster{c, load(t, kv)} {
		require.Len(t, c.Stores(), 3)
		_, err := c.Locate(4)
		require.ErrorAs(t, err, new(*cluster.StoreNotFound))
		require.ErrorAs(t, c.KeepStore(ctx, 4), new(*cluster.StoreRemoved))
		require.ErrorAs(t, c.PutStore(ctx, store(4)), new(*cluster.StoreRemoved))
		_, err = c.StoreHeartbeat(&pdpb.StoreStats{StoreId: 4})
		require.ErrorAs(t, err, new(*cluster.StoreRemoved))
		require.ErrorAs(t, c.RegionHeartbeat(report(func(r *pdpb.RegionHeartbeatRequest) {
			r.Region.RegionEpoch.ConfVer, r.Region.Peers[2] = 9, &metapb.Peer{Id: 49, StoreId: 4}
			r.Leader = r.Region.Peers[2]
		})), new(*cluster.StoreRemoved))
		again := store(5)
		again.Address = store(4).Address
		require.NoError(t, c.PutStore(ctx, again), "its address is free")
	}
}

func TestDamageIsThePeersAndNotItsSuccessors(t *testing.T) {
	c := bootstrapped(t, storage.NewMemory())
	_, err := c.StoreHeartbeat(&pdpb.StoreStats{StoreId: 3, DamagedRegionsId: []uint64{4, 99}})
	require.NoError(t, err)
	require.True(t, c.View().Damaged(&metapb.Peer{Id: 42, StoreId: 3}))
	require.False(t, c.View().Damaged(&metapb.Peer{Id: 50, StoreId: 3}), "one that took its place")
	require.False(t, c.View().Damaged(&metapb.Peer{Id: 42, StoreId: 2}))
	down := c.DownPeers(c.Region(4))
	require.Len(t, down, 1, "clients and operators hear of it")
	require.EqualValues(t, 42, down[0].Peer.Id)

	// Its successor on the same store waits for it to go.
	successor := &metapb.Peer{Id: 50, StoreId: 3}
	say := func(pending ...*metapb.Peer) {
		require.NoError(t, c.RegionHeartbeat(report(func(r *pdpb.RegionHeartbeatRequest) {
			r.Region.RegionEpoch.ConfVer, r.Region.Peers[2], r.PendingPeers = 7, successor, pending
		})))
		_, err := c.StoreHeartbeat(&pdpb.StoreStats{StoreId: 3, DamagedRegionsId: []uint64{4}})
		require.NoError(t, err)
	}
	for range 2 {
		say(successor)
		require.False(t, c.View().Damaged(successor))
	}
	say()
	require.True(t, c.View().Damaged(successor), "it was well, and is not any more")

	// A recovery forgets the region, until its new leader reports it.
	c.Forget([]uint64{4})
	_, err = c.StoreHeartbeat(&pdpb.StoreStats{StoreId: 3, DamagedRegionsId: []uint64{4}})
	require.NoError(t, err)
	say(successor)
	require.True(t, c.View().Damaged(successor))
}

func TestALateWriteDoesNotUndoAKeptStore(t *testing.T) {
	kv := storage.NewMemory()
	c, ctx := bootstrapped(t, kv), t.Context()
	require.NoError(t, c.PutStore(ctx, store(4)))
	var abandoned storage.Txn
	kv.BeforeCommit(func(txn storage.Txn) error {
		abandoned = txn
		return errors.New("no answer")
	})
	require.Error(t, c.RemoveStore(ctx, 4))
	kv.BeforeCommit(nil)
	require.NoError(t, c.KeepStore(ctx, 4))
	_, err := kv.Commit(ctx, abandoned)
	require.ErrorIs(t, err, storage.ErrConflict)
}

func TestAStoreThatIsKeptDuringItsRemovalStays(t *testing.T) {
	kv, world, ctx := storage.NewMemory(), env.NewCoroutines(start, 1), t.Context()
	defer world.Close()
	require.NoError(t, bootstrapped(t, kv).PutStore(ctx, store(4)))
	c, err := cluster.Load(ctx, options(kv, world))
	require.NoError(t, err)
	require.NoError(t, c.RegionHeartbeat(report(func(*pdpb.RegionHeartbeatRequest) {})))
	require.NoError(t, c.RemoveStore(ctx, 4))
	kv.BeforeCommit(func(storage.Txn) error { return world.Sleep(ctx, time.Second) })
	require.NoError(t, world.Run(func() {
		world.Go(func() { require.NoError(t, c.KeepStore(ctx, 4)) })
		require.NoError(t, world.Sleep(ctx, time.Millisecond))
		removed, err := c.FinishRemovals(ctx)
		require.NoError(t, err)
		require.Empty(t, removed)
	}))
}
