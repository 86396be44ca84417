package placement

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/storage"
	"github.com/flotillakv/flotilla/scheduler/tso"
	"github.com/flotillakv/flotilla/tests/measure"
)

// TestLargePlan is the plan of TestLargeCluster alone, from random places.
func TestLargePlan(t *testing.T) {
	if *regions < 10_000 {
		t.Skip("SKIPPED: TestLargeCluster has the same plan; this one is for profiles with -stores and -regions")
	}
	w := newWorld(t, "zone")
	w.AddStores(zones(*stores)...)
	w.Fill(*regions, w.anywhere)
	w.Pass(heartbeatSteps * step)
	w.stageLarge()
	w.timePreview()
}

// stageLarge stages a twentieth more stores, and the drain and the replacement of a hundredth each.
func (w *World) stageLarge() {
	had, joins, leaves := uint64(len(w.stores)), uint64(max(3, *stores/20)), uint64(max(1, *stores/100))
	w.addStores(true, zones(int(joins)))
	for i := range joins {
		w.stage(join(had + 1 + i))
	}
	for i := range leaves {
		w.addStores(true, []string{w.store(4 + 2*i).zone})
		w.stage(replace(4+2*i, uint64(len(w.stores))), drain(3+2*i)) // in a small cluster, this leaves the zones equal
	}
	w.Pass(heartbeatSteps * step)
}

// largePlan computes a large plan and runs it.
func (w *World) largePlan() {
	w.Remove(1) // it has died, and holds nothing
	w.stageLarge()
	w.timePreview()
	p := w.commit()
	took := w.awaitState(admin.PlanDone)
	w.t.Logf("planned %d copies with %s in %v, because %s; they took %v", p.Work.Replicas, quantity.Size(p.Work.Bytes).Rounded(), time.Duration(p.Work.Seconds)*time.Second, p.LimitedBy, took)
	w.requireAsPreviewed(p)
	require.InEpsilon(w.t, p.Work.Seconds, took.Seconds(), 0.3)
	require.LessOrEqual(w.t, w.leaderReturns, w.transfers/10, "a leader whose replica moves has only two stores to go to")
	w.watch, w.leaderReturns = nil, 0
	w.settle(time.Hour)
}

// timePreview computes the staged plan beside heartbeats and timestamps, and logs how long they take
// with it and without.
func (w *World) timePreview() {
	oracle, err := tso.New(w.t.Context(), tso.Options{
		KV: storage.NewMemory(), Valid: func() bool { return true }, Window: 3 * time.Second, Env: env.Real(), Logger: slog.New(slog.DiscardHandler),
	})
	w.must(err)
	serve := func(until <-chan struct{}) string {
		var heartbeats, timestamps []time.Duration
		pace := time.NewTicker(time.Millisecond)
		defer pace.Stop()
		for i := 0; ; i++ {
			due := <-pace.C // so that a wait for the processor counts too
			_, err := oracle.Get(w.t.Context(), 1)
			w.must(err)
			timestamps = append(timestamps, time.Since(due))
			w.report(w.regions[w.order[i*7919%len(w.order)]])
			heartbeats = append(heartbeats, time.Since(due))
			select {
			case <-until:
				return fmt.Sprintf("timestamps %s; heartbeats %s", percentiles(timestamps), percentiles(heartbeats))
			default:
			}
		}
	}
	var p *admin.PlanPreview
	computed, began := make(chan struct{}), time.Now()
	go func() {
		defer close(computed)
		p, err = w.c.Planner().Preview(w.t.Context())
	}()
	during, took, idle := serve(computed), time.Since(began), make(chan struct{})
	w.must(err)
	time.AfterFunc(min(took, 20*time.Second), func() { close(idle) })
	w.t.Logf("a plan of %d changes that moves %d regions is computed in %v\nmeanwhile: %s\nwithout:   %s", len(p.Changes), p.Work.Regions, took.Round(time.Millisecond), during, serve(idle))
}

func percentiles(d []time.Duration) string {
	at := func(p int) time.Duration { return measure.Percentile(d, p).Round(10 * time.Microsecond) }
	return fmt.Sprintf("p50 %v, p99 %v, at most %v", at(50), at(99), at(100))
}
