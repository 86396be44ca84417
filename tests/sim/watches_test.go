package sim_test

import (
	"cmp"
	"flag"
	"testing"

	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/stores"
)

var lastFlag = flag.Uint64("last", 0, "the last seed of TestWatches; with 0 it runs a fifth of -seeds")

// TestWatches runs every seed of a range, and requires that together they exercise all parts of the feed.
func TestWatches(t *testing.T) {
	if *seedFlag != 0 {
		t.Skip("-seed")
	}
	var sum sim.Tally
	last, thin := cmp.Or(*lastFlag, *firstFlag+*seedsFlag/5), uint64(0)
	if last < *firstFlag {
		t.Fatalf("-last %d is below -first %d", last, *firstFlag)
	}
	for first := *firstFlag; first <= last; first += 100 {
		for i, report := range several(stores.Watches, first, min(100, last-first+1)) {
			failOn(t, "watches", runOf(first+uint64(i)), report)
			if sum.Add(&report.Tally); report.Tally.Counts[sim.WatchedChanges] < 10 {
				thin++
			}
		}
	}
	t.Logf("seeds %d to %d, %d of them with fewer than ten watched changes: %v", *firstFlag, last, thin, &sum)
	seeds := sum.Counts[sim.Seeds]
	if thin > seeds/2+2 {
		t.Errorf("%d seeds were thin, of %d", thin, seeds)
	}
	for _, count := range without(sim.Watches, sim.NamedLocks, sim.Splits, sim.Merges, sim.ConfChanges, sim.DeadClients, sim.CollectedRows) {
		if sum.Counts[count] < seeds/40 {
			t.Errorf("%v: only %d", count, sum.Counts[count])
		}
	}
}

// TestSameSeedSameWatches: neither the feed nor the client depends on anything but the seed.
func TestSameSeedSameWatches(t *testing.T) {
	t.Parallel()
	if *seedFlag != 0 {
		t.Skip("-seed")
	}
	for seed := uint64(1); seed <= max(2, *seedsFlag/15); seed++ {
		if once, twice := stores.Watches(runOf(seed)), stores.Watches(runOf(seed)); once.Hash != twice.Hash {
			t.Errorf("seed %d: hash %016x after %d events, and %016x after %d", seed, once.Hash, once.Events, twice.Hash, twice.Events)
		}
	}
}
