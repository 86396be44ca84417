package gc_test

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var seeds = flag.Uint64("seeds", 30, "how many seeds TestModel runs; -run TestModel/N repeats one")

// Clients, faults, restarts and steps of the clock in random order never break what the world
// checks. When they end, collection catches up.
func TestModel(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inWorld(t, seed, func(w *world) {
				w.lead()
				w.faults = 0.1
				w.duringPass = func() { w.act(fmt.Sprint("in pass ", w.passes), seed%2 == 0) }
				for range 150 {
					w.act("between passes", seed%2 == 0)
					if seed%3 != 0 {
						w.changeHistories()
					}
					w.disturb()
				}
				w.faults, w.duringPass = 0, func() {}
				w.pass(time.Second)      // for the calls in flight
				w.step += 48 * time.Hour // past the timestamps, and past every hold and grace
				w.pass(2 * interval)
				require.Empty(t, w.locks)
				require.Greater(t, w.durable.CollectPoint(), w.ago(life+2*interval))
				for id, k := range w.keyspaces {
					if k.Life != 0 {
						require.Greater(t, w.points[id], w.ago(k.Life+2*interval))
					}
				}
				require.Zero(t, w.status().Failures)
			})
		})
	}
}

// act does one thing that a client may do. Errors are expected. Clients act side by side, so each
// has barriers of its own.
func (w *world) act(client string, clientsAdvance bool) {
	r := w.Rand()
	within := func(d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }
	switch name := fmt.Sprint(client, "/", r.IntN(2)); r.IntN(8) {
	case 0, 1:
		_ = w.hold(name, w.ago(within(life+2*interval)), time.Second+within(2*time.Hour))
	case 2:
		_ = w.release(name)
	case 3, 4:
		w.lock(r.IntN(2) == 0)
	case 5:
		if starts := slices.Sorted(maps.Keys(w.locks)); len(starts) > 0 {
			w.locks[starts[r.IntN(len(starts))]] = false
		}
	case 6:
		if clientsAdvance {
			_ = w.advance(w.ago(within(life)))
		}
	}
}

// changeHistories sometimes changes the settings of a keyspace, or compacts.
func (w *world) changeHistories() {
	switch r := w.Rand(); r.IntN(6) {
	case 0:
		w.shorten(r.IntN(len(w.keyspaces)), time.Duration(r.IntN(4))*4*time.Minute, r.IntN(2) == 0)
	case 1:
		w.uncompacted = max(w.uncompacted, w.ago(time.Duration(r.IntN(20))*time.Minute))
	}
}

func (w *world) disturb() {
	switch r := w.Rand(); r.IntN(10) {
	case 0:
		w.lead()
	case 1, 2:
		w.deliver()
	case 3:
		w.step -= time.Duration(r.IntN(20)) * time.Minute
	case 4, 5, 6:
		w.step += time.Duration(r.IntN(20)) * time.Minute
	default:
		w.pass(time.Duration(r.IntN(10_000)) * time.Millisecond)
	}
}
