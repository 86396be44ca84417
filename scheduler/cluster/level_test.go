package cluster_test

import (
	"errors"
	"sync"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// leveled returns a raw store whose release has one level, and that knows another to be in force.
func leveled(id, release, inForce uint64) *metapb.Store {
	s := store(id)
	s.XXX_unrecognized = kind.AppendInForce(kind.Append(kind.AppendLevel(nil, release), kind.Raw), inForce)
	return s
}

// raise asks for level 2, and returns the level in force.
func raise(t *testing.T, c *cluster.Cluster) uint64 {
	t.Helper()
	require.NoError(t, c.RaiseLevel(t.Context(), 2))
	return kind.InForce(c.Meta().XXX_unrecognized)
}

func TestLevelRisesWhenEveryStoreHasIt(t *testing.T) {
	kv := storage.NewMemory()
	require.ErrorIs(t, load(t, kv).RaiseLevel(t.Context(), 2), cluster.ErrNotBootstrapped)
	c := bootstrapped(t, kv)
	for _, s := range []*metapb.Store{leveled(1, 2, 0), leveled(2, 2, 0), leveled(3, 1, 0), store(4), leveled(3, 2, 0)} {
		require.NoError(t, c.PutStore(t.Context(), s))
		require.Zero(t, raise(t, c))
	}
	require.NoError(t, c.RemoveStore(t.Context(), 4))
	require.Zero(t, raise(t, c), "a store that is leaving still runs")
	_, err := c.StoreHeartbeat(&pdpb.StoreStats{StoreId: 4})
	require.NoError(t, err)
	_, err = c.FinishRemovals(t.Context())
	require.NoError(t, err)
	require.NoError(t, c.RaiseLevel(t.Context(), kind.Level+1))
	require.Zero(t, c.Level(), "nobody has asked for a level that the stores have")
	require.EqualValues(t, 2, raise(t, c))

	for _, c := range []*cluster.Cluster{c, load(t, kv)} {
		require.EqualValues(t, 2, c.Level())
		for _, older := range []*metapb.Store{store(1), leveled(1, 1, 0), leveled(5, 1, 0)} {
			require.ErrorContains(t, c.PutStore(t.Context(), older), "start it with the release of the other stores")
		}
		require.ErrorContains(t, c.PutStore(t.Context(), leveled(5, kind.Level+1, kind.Level+1)), "upgrade the scheduler")
		require.NoError(t, c.PutStore(t.Context(), leveled(6, 2, 0)))
		require.NoError(t, c.PutStore(t.Context(), leveled(7, 3, 2)))
	}
}

func TestLevelRisesOrAnOlderStoreRegisters(t *testing.T) {
	for range 100 {
		c := made(t, storage.NewMemory(), kind.Raw, kind.Raw, kind.Raw)
		var asking sync.WaitGroup
		var failed error
		asking.Go(func() { failed = c.RaiseLevel(t.Context(), 2) })
		refused := c.PutStore(t.Context(), store(2))
		asking.Wait()
		require.NoError(t, failed)
		require.Equal(t, refused != nil, c.Level() == 2)
	}
}

func TestLevelWhoseAnswerWasLostHolds(t *testing.T) {
	kv := &lossy{KV: storage.NewMemory()}
	c := made(t, kv, kind.Raw, kind.Raw, kind.Raw)
	kv.lose = true
	require.Error(t, c.RaiseLevel(t.Context(), 2))
	require.ErrorAs(t, c.PutStore(t.Context(), store(2)), new(*cluster.BadStore))
	require.EqualValues(t, 2, c.Level())
}

func TestLevelDoesNotRiseWithoutTheDirectory(t *testing.T) {
	kv := storage.NewMemory()
	made(t, kv, kind.Raw, kind.Raw, kind.Raw)
	o, full := options(kv, env.NewVirtual(start, 1)), errors.New("disk full")
	o.Upgraded = func() error { return full }
	c, err := cluster.Load(t.Context(), o)
	require.NoError(t, err)
	require.ErrorIs(t, c.RaiseLevel(t.Context(), 2), full)
	require.NoError(t, c.PutStore(t.Context(), store(2)))
	require.Zero(t, load(t, kv).Level())
}

func TestLevelOfARecoveredScheduler(t *testing.T) {
	recovered := func() (*cluster.Cluster, storage.KV) {
		kv := storage.NewMemory()
		lost := storage.Put(storage.BootstrapPath, storage.EncodeNumber(cluster.FirstRegionLost))
		_, err := kv.Commit(t.Context(), storage.Txn{Then: []storage.Op{lost}})
		require.NoError(t, err)
		return load(t, kv), kv
	}
	t.Run("a store knows it", func(t *testing.T) {
		c, kv := recovered()
		require.NoError(t, c.PutStore(t.Context(), leveled(1, 2, 2)))
		require.ErrorAs(t, c.PutStore(t.Context(), store(2)), new(*cluster.BadStore))
		require.EqualValues(t, 2, load(t, kv).Level())
	})
	t.Run("stores that have not registered hold it back", func(t *testing.T) {
		c, _ := recovered()
		report := func(id uint64, from, to string, stores int) {
			r := &metapb.Region{Id: id, StartKey: []byte(from), EndKey: []byte(to), RegionEpoch: firstRegion().RegionEpoch, Peers: peers(id)[:stores]}
			require.NoError(t, c.RegionHeartbeat(&pdpb.RegionHeartbeatRequest{Region: r, Leader: r.Peers[0]}))
		}
		require.NoError(t, c.PutStore(t.Context(), leveled(1, 2, 0)))
		require.Zero(t, raise(t, c), "no region is known")
		report(10, "", "g", 1)
		require.Zero(t, raise(t, c), "the last region is not known")
		report(12, "p", "", 1)
		require.Zero(t, raise(t, c), "a region in the middle is not known")
		report(11, "g", "p", 2)
		require.Zero(t, raise(t, c), "store 2 may be of any release")
		require.NoError(t, c.PutStore(t.Context(), leveled(2, 2, 0)))
		require.EqualValues(t, 2, raise(t, c))
	})
}

// loadRelease loads the model as a release of the given level does, and adds the levels with which
// it marks its directory to marks.
func loadRelease(t *testing.T, kv storage.KV, newest uint64, marks *[]uint64) *cluster.Cluster {
	t.Helper()
	o := options(kv, env.NewVirtual(start, 1))
	o.Raising = func(level uint64) error { *marks = append(*marks, level); return nil }
	c, err := cluster.Load(t.Context(), o)
	require.NoError(t, err)
	c.SetNewestLevel(newest)
	return c
}

func TestLevelsOfALaterReleaseRiseOneByOne(t *testing.T) {
	kv := storage.NewMemory()
	made(t, kv, kind.Raw, kind.Raw, kind.Raw)
	var marks []uint64
	c := loadRelease(t, kv, 3, &marks)
	ask := func(c *cluster.Cluster, wanted uint64) uint64 {
		require.NoError(t, c.RaiseLevel(t.Context(), wanted))
		return c.Level()
	}
	for _, s := range []*metapb.Store{leveled(1, 3, 0), leveled(2, 3, 0), leveled(3, 2, 0)} {
		require.NoError(t, c.PutStore(t.Context(), s))
	}
	require.Zero(t, ask(c, 1), "level 1 comes with the first transaction")
	require.Zero(t, ask(c, 3))
	require.EqualValues(t, 2, ask(c, 2))
	require.EqualValues(t, 2, ask(c, 3), "store 3 holds it back")
	require.NoError(t, c.PutStore(t.Context(), leveled(3, 2, 2)))

	require.NoError(t, c.PutStore(t.Context(), leveled(3, 3, 2)))
	require.EqualValues(t, 2, c.Level(), "no store has asked since")
	require.EqualValues(t, 2, ask(loadRelease(t, kv, 2, &marks), 3), "this scheduler holds it back")
	require.EqualValues(t, 3, ask(c, 3))
	require.Equal(t, []uint64{2, 3}, marks)

	// A member of level 2 that still runs may lead next. It enforces the level, too.
	for _, newest := range []uint64{3, 2} {
		c := loadRelease(t, kv, newest, &marks)
		require.EqualValues(t, 3, ask(c, 2))
		require.ErrorContains(t, c.PutStore(t.Context(), leveled(3, 2, 2)), "this cluster writes data of level 3")
		require.NoError(t, c.PutStore(t.Context(), leveled(3, 3, 2)))
		require.NoError(t, c.PutStore(t.Context(), leveled(3, 3, 3)))
		require.EqualValues(t, 3, c.Level())
	}
}
