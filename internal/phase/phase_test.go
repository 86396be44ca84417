package phase

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// pass returns when the clock has advanced.
func pass() {
	for from := now(); now() == from; {
	}
}

func TestPhasesAddUpToTheTimeSinceTheArrival(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	trace := &Trace{Context: t.Context()}
	for range 20 { // a trace that is used again forgets its times
		before := now()
		arrival := Arrive()
		after := now()
		for _, end := range []func(){arrival.Admitted, arrival.Received, func() { trace.Begin(&arrival) }} {
			pass()
			end()
		}
		entered := [count]bool{Memory: true, Receive: true, Worker: true, Execute: true}
		for range 3 {
			p := Phase(rng.IntN(int(count)))
			pass()
			trace.Enter(p)
			entered[p] = true
		}
		pass()
		least := now() - after
		spent, total := trace.Read()
		require.GreaterOrEqual(t, total, least)
		require.LessOrEqual(t, total, now()-before)
		var sum time.Duration
		for p, d := range spent {
			require.Equal(t, entered[p], d > 0, Names[p])
			sum += d
		}
		require.Equal(t, total, sum)
	}
}

func TestATraceIsFoundThroughDerivedContexts(t *testing.T) {
	parent, cancel := context.WithCancel(t.Context())
	trace := &Trace{Context: parent}
	derived, stop := context.WithTimeout(trace, time.Hour)
	defer stop()
	require.Same(t, trace, From(derived))
	require.Nil(t, From(parent).Enter(Latch))
	require.Zero(t, testing.AllocsPerRun(10, func() { defer From(derived).Enter(Latch).Resume() }))
	cancel()
	require.ErrorIs(t, derived.Err(), context.Canceled, "at once, so without a goroutine between the two")
}

// BenchmarkWrite is all that the trace of a replicated write does.
func BenchmarkWrite(b *testing.B) {
	trace := &Trace{Context: b.Context()}
	b.ReportAllocs()
	for b.Loop() {
		arrival := Arrive()
		arrival.Received()
		trace.Begin(&arrival)
		From(trace).Enter(Raft).Enter(Apply).Enter(Worker).Resume()
		trace.Read()
	}
}
