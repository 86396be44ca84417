package placement

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/checker"
)

const forbidden = "replication.isolation-level forbids that"

// isolated returns stores in the zones a, b, c, a and b, with at most one replica in a zone.
func isolated(t *testing.T) *World {
	w := planWorld(t, 5, 20)
	w.set("isolation-level", `"zone"`)
	return w
}

func TestALostZoneIsNotRebuiltInTheOthers(t *testing.T) {
	w := isolated(t)
	w.set("max-store-down-time", `"1m"`)
	w.setZoneUp("c", false)
	w.AddStores("")
	w.Pass(5 * time.Minute)
	require.Zero(t, w.copies)
	require.Contains(t, w.says(checker.Name), forbidden)
	require.Contains(t, w.says(checker.Name), "store 6 lacks a label")

	w.AddStores("d")
	w.rest()
	w.requireSpread(3)
}

func TestTheLastStoreOfAZoneWaitsForAnother(t *testing.T) {
	w := isolated(t)
	w.Remove(3)
	w.requireStill()
	require.Contains(t, w.c.Drain(w.model.View(), 3).WaitsFor, forbidden)

	w.AddStores("c")
	w.rest()
	require.Zero(t, w.store(3).replicas)
}

func TestOperatorsOfUsersKeepTheIsolationLevel(t *testing.T) {
	w := isolated(t)
	r := w.regions[w.order[0]]
	has := w.replicaIn(r, "a")
	spare := 1 + 4 - has

	_, err := w.c.AddPeer(t.Context(), r.ID(), spare)
	require.ErrorContains(t, err, forbidden)
	_, err = w.c.TransferPeer(t.Context(), r.ID(), 3, spare)
	require.ErrorContains(t, err, forbidden)
	_, err = w.c.TransferRegion(t.Context(), r.ID(), []uint64{1, 4, 3})
	require.ErrorContains(t, err, forbidden)
	_, err = w.c.TransferPeer(t.Context(), r.ID(), has, spare)
	require.NoError(t, err)
}

func TestPlansKeepTheIsolationLevel(t *testing.T) {
	for _, change := range []admin.PlanChange{drain(3), replicas(5), relabel(3, "zone", "a")} {
		w := isolated(t)
		w.stage(change)
		_, err := w.c.Planner().Preview(t.Context())
		require.ErrorContains(t, err, forbidden, change)
	}
}
