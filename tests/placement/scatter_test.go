package placement

import (
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// presplit returns five stores, with one region of data and a group of empty regions that has just
// been scattered.
func presplit(t *testing.T, parts int) (w *World, group []uint64) {
	w = newWorld(t)
	w.AddStores(zones(5)...)
	w.Fill(1+parts, on(1, 2, 3))
	group = w.order[1:]
	w.resize(group, 1)
	w.change(func(c *settings.Changes) error { return c.Pause("all", w.clock.Now().Add(11*time.Second)) })
	w.Pass(10 * time.Second)
	failed, err := w.c.Scatter(t.Context(), group)
	require.NoError(t, err)
	require.Empty(t, failed)
	w.until(time.Minute, "the scatter", func() bool { return w.Idle() > 0 })
	return w, group
}

func (w *World) resize(regions []uint64, size uint64) {
	for _, id := range regions {
		w.Edit(id, func(r *cluster.Region) { r.ApproximateSize = size })
	}
}

// shares returns how many replicas of a group each store has, the most first.
func (w *World) shares(group []uint64) []int {
	shares := make([]int, len(w.stores))
	for _, id := range group {
		for _, p := range w.regions[id].Meta.Peers {
			shares[p.StoreId-1]++
		}
	}
	slices.SortFunc(shares, func(a, b int) int { return b - a })
	return shares
}

func (w *World) places(group []uint64) (places []cluster.Placement) {
	for _, id := range group {
		places = append(places, w.regions[id].Placement())
	}
	return places
}

// No move can even out the bytes of the one large region, also after the rest.
func TestEmptyRegionsDoNotMoveForBytes(t *testing.T) {
	for _, size := range []uint64{1, 100} {
		w, group := presplit(t, 21)
		w.resize(group, size)
		w.Pass(15 * time.Minute)
		require.Equal(t, []int{13, 13, 13, 12, 12}, w.shares(group), "regions of %d bytes", size)
	}
}

func TestScatteredRegionsRest(t *testing.T) {
	w, group := presplit(t, 21)
	w.resize(group, 4*mib) // the load has begun
	w.traffic = []traffic{{region: group[0], reads: 2000}, {region: group[5], reads: 2000}, {region: group[10], writes: 2000}}
	scattered := w.places(group)
	w.Pass(9 * time.Minute)
	require.Equal(t, []int{13, 13, 13, 12, 12}, w.shares(group))
	require.Equal(t, scattered, w.places(group))
	w.until(3*time.Minute, "the end of the rest", func() bool { return w.shares(group)[0] > 13 })
}

func TestANewStoreTakesScatteredRegions(t *testing.T) {
	for _, size := range []uint64{1, 100 * mib} {
		w, group := presplit(t, 100)
		w.resize(w.order, size)
		w.AddStores("c")
		w.Pass(3 * time.Minute)
		require.InDelta(t, 50, w.shares(group)[5], 4, "regions of %d bytes", size)
		require.InDelta(t, 17, w.store(6).leaders, 2)
	}
}

func TestAFullDiskGivesScatteredRegionsAway(t *testing.T) {
	w, group := presplit(t, 21)
	w.resize(group, 100*mib)
	full := w.store(4)
	full.capacity = full.bytes * 10 / 9
	w.until(2*time.Minute, "free space", func() bool { return full.bytes <= full.capacity*8/10 })
}

func TestARestartedStoreLeadsScatteredRegionsAgain(t *testing.T) {
	w, _ := presplit(t, 50)
	w.Kill(4)
	w.Pass(30 * time.Second)
	w.Revive(4)
	w.until(time.Minute, "its leaders", func() bool { return w.store(4).leaders >= 8 })
}

func TestDataIsFoundAmongManyEmptyRegions(t *testing.T) {
	w := newWorld(t)
	w.AddStores(zones(4)...)
	w.Fill(2020, func(i int) []uint64 {
		if i < 20 {
			return Around(0, 3)
		}
		return Around(i, 4)
	})
	w.resize(w.order[:20], 100*mib)
	w.resize(w.order[20:], 1)
	w.until(time.Minute, "the fourth store's share", func() bool { return w.store(4).bytes >= 1300*mib })
	require.Equal(t, []int{1500, 1500, 1500, 1500}, w.shares(w.order[20:]))
}

func TestALargeScatterMovesAFewRegionsAtATime(t *testing.T) {
	w := newWorld(t)
	w.AddStores(zones(5)...)
	w.Fill(501, on(1, 2, 3))
	w.resize(w.order, 1)
	for _, s := range w.stores {
		w.heartbeat(s)
	}
	group, canceled, leaderless := w.order[:500], w.order[500], w.order[400]
	failed, err := w.c.Scatter(t.Context(), append(slices.Clone(w.order), 99))
	require.Error(t, err)
	require.Equal(t, []uint64{99}, failed)
	last, err := w.c.Find(group[499])
	require.NoError(t, err)
	require.Equal(t, operator.Running, last.Status, "its client goes on waiting")
	require.LessOrEqual(t, w.c.Drain(w.model.View(), 1).Moving, 64, "a drain does not count the regions that wait")
	require.NoError(t, w.c.Cancel(canceled))
	w.model.Forget([]uint64{leaderless})
	require.NoError(t, w.model.ReportSplit([]*metapb.Region{w.regions[leaderless].Meta, w.regions[w.order[401]].Meta}))
	w.after(30*time.Second, func() { w.report(w.regions[leaderless]) })

	for range time.Minute / step {
		w.Pass(step)
		moving := 0
		w.Each(func(r *cluster.Region) { moving += min(1, len(r.Meta.Peers)-3) })
		require.LessOrEqual(t, moving, 64)
		if len(w.c.Running()) == 0 {
			break
		}
	}
	require.Empty(t, w.c.Running())
	require.Equal(t, []int{300, 300, 300, 300, 300}, w.shares(group))
	require.Zero(t, w.movedTwice())
	require.Zero(t, w.movers[canceled])
}
