package cluster_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/feature"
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

// The floor, the level below it, and one that rises only on request.
const floor, belowFloor, aboveFloor = feature.Floor, feature.Floor - 1, feature.Floor + 1

// raise asks for a level, and returns the level in force.
func raise(t *testing.T, c *cluster.Cluster, wanted uint64) int {
	t.Helper()
	require.NoError(t, c.RaiseLevel(t.Context(), wanted))
	return int(kind.InForce(c.Meta().XXX_unrecognized))
}

func TestFloorWaitsOnlyForOlderStoresThatAnswer(t *testing.T) {
	kv := storage.NewMemory()
	require.ErrorIs(t, load(t, kv).RaiseLevel(t.Context(), floor), cluster.ErrNotBootstrapped)
	c := bootstrapped(t, kv)
	for _, s := range []*metapb.Store{leveled(1, aboveFloor, 0), leveled(2, floor, 0), leveled(3, belowFloor, 0)} {
		require.NoError(t, c.PutStore(t.Context(), s))
		require.Zero(t, raise(t, c, floor))
	}
	require.Zero(t, raise(t, c, 2), "no level below the floor is granted")
	require.Equal(t, []uint64{3}, c.HoldingBack(floor))

	c.SetAnswering(3, false)
	require.Equal(t, floor, raise(t, c, 2), "a store of 0.6.0 asks for a lower level")

	for _, c := range []*cluster.Cluster{c, load(t, kv)} {
		require.EqualValues(t, floor, c.Level())
		for _, older := range []*metapb.Store{store(1), leveled(3, belowFloor, 0), leveled(5, belowFloor, 0)} {
			require.ErrorContains(t, c.PutStore(t.Context(), older), feature.TooOld)
		}
		_, err := c.StoreHeartbeat(&pdpb.StoreStats{StoreId: 3})
		require.ErrorContains(t, err, feature.TooOld, "the store was only cut off")
		require.ErrorContains(t, c.PutStore(t.Context(), leveled(5, kind.Level+1, kind.Level+1)), "upgrade the scheduler")
		require.NoError(t, c.PutStore(t.Context(), leveled(6, floor, 0)))
	}

	require.NoError(t, c.PutStore(t.Context(), leveled(3, aboveFloor, belowFloor)))
	_, err := c.StoreHeartbeat(&pdpb.StoreStats{StoreId: 3})
	require.NoError(t, err)
}

func TestLevelAboveTheFloorWaitsForEveryStore(t *testing.T) {
	c := made(t, storage.NewMemory(), kind.Raw, kind.Raw, kind.Raw)
	require.NoError(t, c.PutStore(t.Context(), leveled(4, floor, 0)))
	c.SetAnswering(4, false)
	require.Zero(t, raise(t, c, aboveFloor))
	require.NoError(t, c.RemoveStore(t.Context(), 4))
	require.Zero(t, raise(t, c, aboveFloor), "a store that is leaving still runs")

	_, err := c.StoreHeartbeat(&pdpb.StoreStats{StoreId: 4})
	require.NoError(t, err)
	_, err = c.FinishRemovals(t.Context())
	require.NoError(t, err)
	require.Zero(t, raise(t, c, kind.Level+1), "nobody has asked for a level that the stores have")
	require.Equal(t, aboveFloor, raise(t, c, aboveFloor))
	require.ErrorContains(t, c.PutStore(t.Context(), leveled(1, floor, floor)), "start it with the release of the other stores")
}

func TestLevelRisesOrAnOlderStoreRegisters(t *testing.T) {
	for range 100 {
		c := made(t, storage.NewMemory(), kind.Raw, kind.Raw, kind.Raw)
		var asking sync.WaitGroup
		var failed error
		asking.Go(func() { failed = c.RaiseLevel(t.Context(), floor) })
		refused := c.PutStore(t.Context(), store(2))
		asking.Wait()
		require.NoError(t, failed)
		require.Equal(t, refused != nil, c.Level() == floor)
	}
}

func TestLevelWhoseAnswerWasLostHolds(t *testing.T) {
	kv := &lossy{KV: storage.NewMemory()}
	c := made(t, kv, kind.Raw, kind.Raw, kind.Raw)
	kv.lose = true
	require.Error(t, c.RaiseLevel(t.Context(), floor))
	require.ErrorAs(t, c.PutStore(t.Context(), store(2)), new(*cluster.BadStore))
	require.EqualValues(t, floor, c.Level())
}

func TestLevelDoesNotRiseWithoutTheDirectory(t *testing.T) {
	kv := storage.NewMemory()
	made(t, kv, kind.Raw, kind.Raw, kind.Raw)
	o, full := options(kv, env.NewVirtual(start, 1)), errors.New("disk full")
	o.Raising = func(uint64) error { return full }
	c, err := cluster.Load(t.Context(), o)
	require.NoError(t, err)
	require.ErrorIs(t, c.RaiseLevel(t.Context(), floor), full)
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
		require.NoError(t, c.PutStore(t.Context(), leveled(1, floor, floor)))
		require.ErrorAs(t, c.PutStore(t.Context(), store(2)), new(*cluster.BadStore))
		require.EqualValues(t, floor, load(t, kv).Level())
	})
	t.Run("stores that have not registered do not hold the floor back", func(t *testing.T) {
		c, _ := recovered()
		require.NoError(t, c.PutStore(t.Context(), leveled(1, floor, belowFloor)))
		require.NoError(t, c.RegionHeartbeat(&pdpb.RegionHeartbeatRequest{Region: firstRegion(), Leader: firstRegion().Peers[0]}))
		require.Equal(t, floor, raise(t, c, floor))
	})
	t.Run("stores that have not registered hold a later level back", func(t *testing.T) {
		c, _ := recovered()
		report := func(id uint64, from, to string, stores int) {
			r := &metapb.Region{Id: id, StartKey: []byte(from), EndKey: []byte(to), RegionEpoch: firstRegion().RegionEpoch, Peers: peers(id)[:stores]}
			require.NoError(t, c.RegionHeartbeat(&pdpb.RegionHeartbeatRequest{Region: r, Leader: r.Peers[0]}))
		}
		require.NoError(t, c.PutStore(t.Context(), leveled(1, aboveFloor, 0)))
		require.Zero(t, raise(t, c, aboveFloor), "no region is known")
		report(10, "", "g", 1)
		require.Zero(t, raise(t, c, aboveFloor), "the last region is not known")
		report(12, "p", "", 1)
		require.Zero(t, raise(t, c, aboveFloor), "a region in the middle is not known")
		report(11, "g", "p", 2)
		require.Zero(t, raise(t, c, aboveFloor), "store 2 may be of any release")
		require.NoError(t, c.PutStore(t.Context(), leveled(2, aboveFloor, 0)))
		require.Equal(t, aboveFloor, raise(t, c, aboveFloor))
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
	const this, later = feature.Newest, feature.Newest + 1
	var marks []uint64
	c := loadRelease(t, kv, later, &marks)
	ask := func(c *cluster.Cluster, wanted uint64) uint64 {
		require.NoError(t, c.RaiseLevel(t.Context(), wanted))
		return c.Level()
	}
	for _, s := range []*metapb.Store{leveled(1, later, 0), leveled(2, later, 0), leveled(3, this, 0)} {
		require.NoError(t, c.PutStore(t.Context(), s))
	}
	require.Zero(t, ask(c, later))
	require.EqualValues(t, this, ask(c, this))
	require.EqualValues(t, this, ask(c, later), "store 3 holds it back")
	require.NoError(t, c.PutStore(t.Context(), leveled(3, this, this)))

	require.NoError(t, c.PutStore(t.Context(), leveled(3, later, this)))
	require.EqualValues(t, this, c.Level(), "no store has asked since")
	require.EqualValues(t, this, ask(loadRelease(t, kv, this, &marks), later), "this scheduler holds it back")
	require.EqualValues(t, later, ask(c, later))
	require.Equal(t, []uint64{this, later}, marks)

	// A member of this release that still runs may lead next. It enforces the level, too.
	for _, newest := range []uint64{later, this} {
		c := loadRelease(t, kv, newest, &marks)
		require.EqualValues(t, later, ask(c, this))
		require.ErrorContains(t, c.PutStore(t.Context(), leveled(3, this, this)), fmt.Sprint("this cluster writes data of level ", later))
		require.NoError(t, c.PutStore(t.Context(), leveled(3, later, this)))
		require.NoError(t, c.PutStore(t.Context(), leveled(3, later, later)))
		require.EqualValues(t, later, c.Level())
	}
}
