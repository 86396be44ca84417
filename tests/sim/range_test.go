package sim_test

import (
	"cmp"
	"flag"
	"testing"

	"github.com/flotillakv/flotilla/tests/sim"
)

var lastFlag = flag.Uint64("last", 0, "the last seed of TestWatches and TestExpiry; with 0 they run a fifth of -seeds")

// runRange runs a tenant with every seed from -first to -last. Half of them must reach ten of the
// main count, and together they must have some of each required one.
func runRange(t *testing.T, name string, main sim.Count, required []sim.Count) {
	t.Helper()
	if *seedFlag != 0 {
		t.Skip("-seed")
	}
	var sum sim.Tally
	last, thin := cmp.Or(*lastFlag, *firstFlag+*seedsFlag/5), uint64(0)
	if last < *firstFlag {
		t.Fatalf("-last %d is below -first %d", last, *firstFlag)
	}
	for first := *firstFlag; first <= last; first += 100 {
		for i, report := range several(tenant(t, name), first, min(100, last-first+1)) {
			failOn(t, name, runOf(first+uint64(i)), report)
			if sum.Add(&report.Tally); report.Tally.Counts[main] < 10 {
				thin++
			}
		}
	}
	t.Logf("seeds %d to %d, %d of them with fewer than ten %v: %v", *firstFlag, last, thin, main, &sum)
	seeds := sum.Counts[sim.Seeds]
	if thin > seeds/2+2 {
		t.Errorf("%d seeds were thin, of %d", thin, seeds)
	}
	for _, count := range required {
		if sum.Counts[count] < seeds/40 {
			t.Errorf("%v: only %d", count, sum.Counts[count])
		}
	}
}

// requireRepeatable runs some seeds twice, and compares their hashes.
func requireRepeatable(t *testing.T, run sim.Tenant) {
	t.Helper()
	t.Parallel()
	if *seedFlag != 0 {
		t.Skip("-seed")
	}
	for seed := uint64(1); seed <= max(2, *seedsFlag/15); seed++ {
		if once, twice := run(runOf(seed)), run(runOf(seed)); once.Hash != twice.Hash {
			t.Errorf("seed %d: hash %016x after %d events, and %016x after %d", seed, once.Hash, once.Events, twice.Hash, twice.Events)
		}
	}
}
