package finding

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestAKilledStoreIsListedAtOnceAndItsElectionIsNot(t *testing.T) {
	w := newWorld(t, 3)
	w.stores[2].dead = true
	require.Equal(t, []string{"store-down:3"}, named(w.look(0)))
	require.Equal(t, []string{"store-down:3"}, named(w.look(2*time.Second)))
	w.regions[2].Leader = w.regions[2].Meta.Peers[0]

	list := w.look(time.Minute)
	require.Equal(t, []string{"store-down:3", "regions-short-of-replicas:"}, named(list))
	require.Equal(t, dawn, list.Findings[0].Since)
	require.Equal(t, dawn, list.Findings[1].Since, "from when it was seen, not from when it was listed")

	w.stores[2].dead = false
	require.Empty(t, w.look(0).Findings)
	w.stores[2].dead = true
	require.Equal(t, w.now.Add(time.Second), w.look(time.Second).Findings[0].Since, "another failure")
}

// A value that crosses its threshold at random, and is never calm for long, is one finding.
func TestAValueNearItsThresholdDoesNotFlap(t *testing.T) {
	for seed := range uint64(20) {
		w, rng := newWorld(t, 3), rand.New(rand.NewPCG(seed, 0))
		w.stores[0].stats.SlowScore = 90
		require.Empty(t, w.look(0).Findings, "one heartbeat")
		w.stores[0].stats.SlowScore = 1
		require.Empty(t, w.wait(time.Minute).Findings)

		w.stores[0].stats.SlowScore = 90
		began := w.now
		w.wait(2 * heartbeat)
		for i := range 30 {
			if w.stores[0].stats.SlowScore = 70 + rng.Uint64N(20); i%3 == 2 {
				w.stores[0].stats.SlowScore = 80
			}
			list := w.look(heartbeat)
			require.Equal(t, []string{"store-slow:1"}, named(list), "seed %d", seed)
			require.Equal(t, began, list.Findings[0].Since)
		}
		w.stores[0].stats.SlowScore = 1
		require.Empty(t, w.wait(calm).Findings)
	}
}

func TestAQuarantineBetweenTwoHeartbeatsIsListed(t *testing.T) {
	w := newWorld(t, 3)
	w.stores[1].vitals.Quarantined = 101
	require.Equal(t, []string{"replica-quarantined:2"}, named(w.look(0)))
}

func TestAQuarantineStaysListedAfterTheRepair(t *testing.T) {
	w := newWorld(t, 3)
	w.stores[1].stats.DamagedRegionsId = []uint64{101}
	w.look(0)
	w.stores[1].stats.DamagedRegionsId = nil
	require.Equal(t, []string{"replica-quarantined:2"}, named(w.look(59*time.Minute)))
	require.Empty(t, w.look(time.Minute).Findings)
}

func TestOnlyADrainThatStandsStillIsStalled(t *testing.T) {
	w := newWorld(t, 4)
	for left := 10; left > 5; left-- {
		w.state.Drains = []Drain{{Store: 3, Left: left}}
		require.Empty(t, w.wait(50*time.Second).Findings)
	}
	w.state.Drains = []Drain{{Store: 3, Left: 5, Moving: true}}
	require.Empty(t, w.wait(9*time.Minute).Findings, "a large replica")
	require.Equal(t, []string{"drain-stalled:3"}, named(w.wait(time.Minute)))

	w.state.Drains = []Drain{{Store: 3, Left: 4}}
	require.Empty(t, w.look(0).Findings)
	require.Len(t, w.wait(time.Minute).Findings, 1)
	w.state.Drains[0].Moving = true
	require.Len(t, w.look(heartbeat).Findings, 1, "another attempt is no progress")
}

func TestASplitIsNoProgressOfADrain(t *testing.T) {
	w := newWorld(t, 4)
	for _, left := range []int{5, 6, 8, 7, 5, 9} { // regions split and merge
		w.state.Drains = []Drain{{Store: 3, Left: left}}
		w.wait(20 * time.Second)
	}
	list := w.look(0)
	require.Equal(t, []string{"drain-stalled:3"}, named(list))
	require.Equal(t, dawn, list.Findings[0].Since)
	require.Contains(t, list.Findings[0].Text, "9 replicas left")

	w.state.Drains = nil
	w.look(0)
	for left := 20; left > 15; left-- {
		w.state.Drains = []Drain{{Store: 3, Left: left}}
		require.Empty(t, w.wait(50*time.Second).Findings, "a second removal has its own lowest count")
	}
}

func TestManyFindingsOfOneCodeHideNoOther(t *testing.T) {
	w := newWorld(t, 103)
	for _, s := range w.stores[3:] {
		s.dead = true
	}
	w.state.Backups.Whole, w.stores[0].stats.Available = nil, 0
	want := []string{"disk-full:1"}
	for id := 4; id < 4+MaxPerCode; id++ {
		want = append(want, fmt.Sprint("store-down:", id))
	}
	list := w.look(0)
	require.Equal(t, append(want, "no-backup:"), named(list))
	require.Equal(t, 100-MaxPerCode, list.Omitted)
	require.Equal(t, 100, w.tracker.Count(storeDown))
}

func TestASchedulerThatIsDownMakesTheClusterUnwell(t *testing.T) {
	w := newWorld(t, 3)
	require.Equal(t, []admin.Survival{{Of: "scheduler", Failures: 1}}, w.look(0).Survives)
	w.state.Members[1].Up = false
	require.True(t, w.look(0).Healthy, "one probe has failed")
	require.Zero(t, w.tracker.Count(schedulerDown))
	list := w.look(2 * ProbeEvery)
	require.False(t, list.Healthy)
	require.Equal(t, "not well: 3 stores up, 3 regions, each with 3 replicas and a leader; scheduler b is down", list.Summary)
	require.Equal(t, []admin.Survival{{Of: "scheduler"}}, list.Survives)
}

func TestTwoFollowersThatCannotReachEachOtherCannotReplaceTheLeader(t *testing.T) {
	for peerPort, spare := range map[bool]int{false: 1, true: 0} {
		w := newWorld(t, 3)
		w.state.Links = []Link{{From: theScheduler("b"), To: theScheduler("c"), PeerPort: peerPort}}
		list := w.wait(heartbeat)
		require.Equal(t, []admin.Survival{{Of: admin.SubjectScheduler, Failures: spare}}, list.Survives)
		require.Equal(t, !peerPort, list.Healthy)
	}
}
