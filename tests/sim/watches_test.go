package sim_test

import (
	"testing"

	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/stores"
)

// TestWatches runs every seed of a range, and requires that together they exercise all parts of the feed.
func TestWatches(t *testing.T) {
	runRange(t, "watches", sim.WatchedChanges, without(sim.Watches, sim.NamedLocks,
		sim.Splits, sim.Merges, sim.ConfChanges, sim.DeadClients, sim.CollectedRows))
}

// TestSameSeedSameWatches: neither the feed nor the client depends on anything but the seed.
func TestSameSeedSameWatches(t *testing.T) { requireRepeatable(t, stores.Watches) }
