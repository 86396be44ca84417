package sim_test

import (
	"testing"

	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/stores"
)

// TestExpiry runs every seed of a range, and requires that together they exercise all parts of expiry.
func TestExpiry(t *testing.T) {
	runRange(t, "expiry", sim.ExpiredKeys, without(sim.ExpiredKeys, sim.KeptDeadlines,
		sim.Splits, sim.Merges, sim.Snapshots, sim.ClockSteps, sim.DeadClients, sim.CollectedRows,
		sim.AsyncCommits, sim.PessimisticLocks))
}

func TestSameSeedSameExpiry(t *testing.T) { requireRepeatable(t, stores.Expiry) }
