package crash

import (
	"flag"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/cluster"
	"github.com/flotillakv/flotilla/tests/process"
)

var (
	cycles = flag.Int("cycles", 1, "power cuts in each test, for each engine; make campaign NAME=crash has 15")
	seed   = flag.Uint64("seed", uint64(time.Now().UnixNano()), "of cuts and operations")
)

func TestMain(m *testing.M) {
	flag.Parse()
	code := m.Run()
	process.Forget()
	os.Exit(code)
}

// kindsOfCut is how many cycles a test needs if every third cycle has a different cut.
const kindsOfCut = 3

// trafficBefore is how many writes must have been acknowledged before a cut, or
// the cycle would prove nothing.
const trafficBefore = 300

// The power of all machines, the scheduler's included, goes at the same moment;
// in every third cycle that of one store alone.
func TestPowerCutsLoseNoAcknowledgedWrite(t *testing.T) {
	for _, engine := range []string{"badger", "pebble"} {
		t.Run(engine, func(t *testing.T) {
			m := start(t, engine, 3, *seed)
			for cycle := range max(kindsOfCut, *cycles) {
				stop := m.write(cycle)
				require.NoError(t, m.ledger.WaitFor(within(t, 30*time.Second), trafficBefore))
				victims := m.all
				if cycle%3 == 2 {
					one := 1 + int(m.seed+uint64(cycle))%3
					victims = m.all[one : one+1]
				}
				disks, err := cut(m.seed+uint64(100*cycle), victims)
				require.NoError(t, err)
				require.NoError(t, reboot(victims, disks))
				stop()
				m.verify(t)
				t.Logf("cycle %d: %d machines cut, %d writes acknowledged so far", cycle, len(victims), m.ledger.Acknowledged())
			}
		})
	}
}

// The same while regions are split, merged and moved between four stores. An order
// that was under way when the power went may be carried out, or not; no region may
// be stuck, no row lost, and replicas must be equal.
func TestPowerCutsWhileRegionsChange(t *testing.T) {
	for _, engine := range []string{"badger", "pebble"} {
		t.Run(engine, func(t *testing.T) {
			m := start(t, engine, 4, *seed)
			ended := map[string]int{}
			// The orders are random, so the test continues until a split and a merge have succeeded.
			for cycle := 0; cycle < *cycles || ended["split-region"] == 0 || ended["merge-region"] == 0; cycle++ {
				require.Less(t, cycle, *cycles+10, "no split or no merge succeeds: %v", ended)
				stop := m.write(cycle)
				orders, err := cluster.StartOrders(within(t, 30*time.Second), m.cluster, m.seed+uint64(cycle))
				require.NoError(t, err)
				t.Cleanup(orders.End)
				require.NoError(t, orders.Wait(within(t, time.Minute), ordersBefore))
				require.NoError(t, m.ledger.WaitFor(within(t, 30*time.Second), trafficBefore))
				victims := m.all
				if cycle%3 == 2 {
					one := 1 + int(m.seed+uint64(cycle))%4
					victims = m.all[one : one+1]
				}
				disks, err := cut(m.seed+uint64(100*cycle), victims)
				require.NoError(t, err)
				require.NoError(t, reboot(victims, disks))
				stop()
				require.NoError(t, orders.Stop(within(t, 2*time.Minute)))
				m.verify(t)
				for name, by := range orders.Ended {
					ended[name] += by["SUCCESS"]
				}
				t.Logf("cycle %d: %d machines cut, %d writes acknowledged, orders carried out so far: %v", cycle, len(victims), m.ledger.Acknowledged(), ended)
			}
			require.NoError(t, m.cluster.StopBalancing(within(t, 2*time.Minute))) // moving replicas cannot be compared
			m.verify(t)
			m.compareReplicas(t)
		})
	}
}

// ordersBefore is how many orders the scheduler must have taken before a cut.
const ordersBefore = 15

// A store whose Raft log cannot be synced ends (the log tells after how long: a second is
// the goal), acknowledges nothing more, and has lost nothing when its disk is well again.
func TestFailedSyncEndsTheStore(t *testing.T) {
	for _, engine := range []string{"badger", "pebble"} {
		t.Run(engine, func(t *testing.T) {
			m := start(t, engine, 1, *seed)
			store := m.all[1]
			stop := m.write(0)
			require.NoError(t, m.ledger.WaitFor(within(t, 30*time.Second), trafficBefore))
			store.disk.FailSync("log/*", 1)
			failing := time.Now()
			select {
			case <-store.Ended():
			case <-time.After(time.Minute):
				t.Fatal("the store goes on after a failed sync")
			}
			took := time.Since(failing)
			require.NotZero(t, store.ExitCode())
			disks, err := cut(m.seed, m.all[1:])
			if err != nil {
				require.ErrorIs(t, err, os.ErrProcessDone)
			}
			require.NoError(t, reboot(m.all[1:], disks))
			stop()
			m.verify(t)
			t.Logf("ended %v after the fault; %d writes acknowledged", took.Round(time.Millisecond), m.ledger.Acknowledged())
		})
	}
}
