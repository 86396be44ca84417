package placement

import (
	"flag"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/quantity"
)

var (
	stores  = flag.Int("stores", 12, "of TestLargeCluster")
	regions = flag.Int("regions", 900, "of TestLargeCluster")
)

// One cluster in three zones starts at random, grows by a twentieth, loses a store, drains one, changes by
// a plan, and gets a hot range.
func TestLargeCluster(t *testing.T) {
	w := newWorld(t, "zone")
	w.config.Schedule.MaxStoreDownTime = quantity.Minute
	// The limits that docs/run/balance.md recommends for the number of stores.
	w.config.Schedule.RegionScheduleLimit = uint64(max(64, *stores/4))
	w.config.Schedule.LeaderScheduleLimit, w.config.Schedule.HotRegionScheduleLimit = uint64(max(16, *stores/8)), uint64(max(8, *stores/8))
	w.elect()
	phase := func(name string, run func()) {
		began := time.Now()
		w.Reset()
		t.Log("---", name)
		run()
		w.requireSpread(3)
		w.requireBalanced()
		require.Zero(t, w.toDead)
		t.Logf("computed in %v", time.Since(began).Round(10*time.Millisecond))
	}
	phase("random places", func() {
		w.AddStores(zones(*stores)...)
		w.Fill(*regions, w.anywhere)
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		t.Logf("%d stores and %d regions take %d MiB, in the scheduler and the model of the stores", *stores, *regions, m.HeapAlloc/mib)
		w.settle(time.Hour)
	})
	phase("more stores", func() {
		w.AddStores(zones(*stores + max(3, *stores/20))[*stores:]...)
		needed := w.needed()
		w.settle(3 * time.Hour)
		t.Logf("copied %.2f times the bytes that an even spread needs", float64(w.copiedBytes)/needed)
		require.Less(t, float64(w.copiedBytes), 1.1*needed)
		require.LessOrEqual(t, w.movedTwice(), w.copies/20, "the scheduler forgets a move after ten minutes")
	})
	phase("a store dies", func() {
		lost := w.store(1).replicas
		w.Kill(1)
		t.Log("whole again after", w.until(time.Hour, "the repair", func() bool { return w.store(1).replicas == 0 }))
		w.settle(time.Hour)
		require.Zero(t, w.passedOn, "a repaired replica stays")
		require.InEpsilon(t, lost, w.copies, 0.01, "one copy for each lost replica, and hardly any to even out the rest")
	})
	phase("a store is drained", func() {
		w.drain(2)
		w.settle(time.Hour)
	})
	phase("a plan", w.largePlan)
	phase("a hot range", func() {
		w.heatUp(10*len(w.stores), 2000*float64(len(w.stores)), 500*float64(len(w.stores)))
		t.Logf("the busiest store has %.2f times the mean", w.heat())
		require.Greater(t, w.heat(), 1.3)
		t.Log("at most 1.3 after", w.until(time.Minute, "relief", func() bool { return w.heat() <= 1.3 }))
		// Among many stores, noise now and then takes one more over the threshold, so there is no last operator.
		for range returnsWithin / time.Minute {
			w.Pass(time.Minute)
			require.LessOrEqual(t, w.heat(), 1.3)
		}
		w.until(time.Minute, "a moment without operators", func() bool { return len(w.c.Running()) == 0 })
		t.Log(w)
	})
}

// heatUp sends four fifths of the requests to the first regions, and spreads the rest over up to ten
// times as many.
func (w *World) heatUp(hot int, reads, writes float64) {
	all := min(len(w.order), 11*hot)
	for i, id := range w.order[:all] {
		share := 0.2 / float64(all-hot)
		if i < hot {
			share = 0.8 / float64(hot)
		}
		w.traffic = append(w.traffic, traffic{id, share * reads, share * writes})
	}
}

// drain removes a store, and compares the progress that the scheduler reports with the clock.
func (w *World) drain(id uint64) {
	w.Remove(id)
	type sample struct {
		at, remaining time.Duration
		progress      float64
	}
	var samples []sample
	began := w.clock.Now()
	took := w.until(time.Hour, "the drain", func() bool {
		d := w.c.Drain(w.model.View(), id)
		samples = append(samples, sample{w.clock.Now().Sub(began), d.Remaining, d.Progress})
		return w.store(id).replicas == 0
	})
	var progress, end float64 // the largest errors, as parts of the whole time
	for _, s := range samples {
		truth := float64(s.at) / float64(took)
		progress = max(progress, s.progress-truth, truth-s.progress)
		if off := float64(s.at+s.remaining-took) / float64(took); truth >= 0.5 {
			end = max(end, off, -off)
		}
	}
	w.t.Logf("drained in %v; progress was off by at most %.0f %%, and in the second half the end by %.0f %%", took, 100*progress, 100*end)
	require.LessOrEqual(w.t, progress, 0.2)
	require.LessOrEqual(w.t, end, 0.2)
}
