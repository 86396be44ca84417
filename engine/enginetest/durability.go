package enginetest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
)

func testSequenceOverRestart(t *testing.T, h Harness) {
	dir := t.TempDir()
	last := uint64(0)
	// Each run ends with another kind of batch; the highest sequence number must come back
	// although a deleted key leaves nothing to remember it by.
	for run := range 8 {
		e := h.Open(t, dir)
		require.GreaterOrEqual(t, e.LastSeq(), last)
		require.Equal(t, e.LastSeq(), e.DurableSeq(), "what was found at opening is durable")
		for _, step := range []func() uint64{
			func() uint64 { return put(t, e, engine.Raw, "k", fmt.Sprint(run)) },
			func() uint64 { return remove(t, e, engine.Raw, "k") },
			func() uint64 { return write(t, e, &engine.Batch{}) },
			func() uint64 {
				seq, err := e.DeleteRange(engine.Raw, nil, nil)
				require.NoError(t, err)
				return seq
			},
		}[:run%4+1] {
			seq := step()
			require.GreaterOrEqual(t, seq, last)
			last = seq
		}
		if run >= 4 {
			flush(t, e) // which may compact
		}
		require.NoError(t, e.Close())
	}
}

func testFlush(t *testing.T, h Harness) {
	dir := t.TempDir()
	e := h.Open(t, dir)
	flush(t, e)
	for i := range 3 {
		seq := put(t, e, engine.Raw, "k", fmt.Sprint(i))
		flush(t, e)
		require.GreaterOrEqual(t, e.DurableSeq(), seq)
	}
	seq := remove(t, e, engine.Raw, "k")
	flush(t, e)
	flush(t, e)
	require.GreaterOrEqual(t, e.DurableSeq(), seq)
	require.GreaterOrEqual(t, e.LastSeq(), e.DurableSeq())
	require.NotZero(t, e.Stats().Flushes)

	canceled, cancel := context.WithCancel(context.Background())
	cancel()
	require.ErrorIs(t, e.Flush(canceled), context.Canceled)
	put(t, e, engine.Raw, "k", "usable")

	e = h.Crash(t, e, dir, 1)
	defer e.Close()
	require.GreaterOrEqual(t, e.LastSeq(), seq)
}

func testDurableNeverFalls(t *testing.T, h Harness) {
	dir := t.TempDir()
	e := h.Open(t, dir)
	durable := uint64(0)
	look := func() {
		now := e.DurableSeq()
		require.GreaterOrEqual(t, now, durable)
		require.LessOrEqual(t, now, e.LastSeq())
		durable = now
	}
	value := longValue(32<<10, 0)
	for i := range 60 {
		put(t, e, engine.Raw, fmt.Sprint(i%7), value)
		look()
		switch i % 20 {
		case 7:
			flush(t, e)
			require.Equal(t, e.LastSeq(), e.DurableSeq())
			look()
		case 13:
			_, err := e.DeleteRange(engine.Raw, nil, nil)
			require.NoError(t, err)
			look()
		case 19:
			require.NoError(t, e.Close())
			e = h.Open(t, dir)
			look()
		}
	}
	require.NoError(t, e.Close())
}

// testCrashLeavesPrefix writes numbered batches and cuts the engine off again and
// again.
func testCrashLeavesPrefix(t *testing.T, h Harness) {
	const cycles = 6
	seed := Seed(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	dir := t.TempDir()
	e := h.Open(t, dir)
	filler := []byte(longValue(20<<10, 0))

	number := 0 // of the last batch
	for cycle := range cycles {
		durableNumber, seqs := number, map[int]uint64{}
		for range 40 + rng.IntN(400) {
			number++
			seqs[number] = write(t, e, NumberedBatch(number, filler[:rng.IntN(len(filler))]))
			if rng.IntN(150) == 0 {
				flush(t, e)
			}
		}
		durable := e.DurableSeq()
		for n, seq := range seqs {
			if seq <= durable {
				durableNumber = max(durableNumber, n)
			}
		}

		e = h.Crash(t, e, dir, rng.Uint64())
		require.GreaterOrEqual(t, e.LastSeq(), durable)
		number = countNumbered(t, e)
		require.GreaterOrEqual(t, number, durableNumber, "cycle %d: a durable batch is lost", cycle)
	}
	require.NoError(t, e.Close())
}

func countNumbered(t testing.TB, e engine.Engine) int {
	t.Helper()
	s := e.Snapshot()
	defer s.Close()
	n, err := CountNumbered(s)
	require.NoError(t, err)
	return n
}
