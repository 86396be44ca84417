package bench

import (
	"context"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// timedLoad is a workload whose operations only take time.
type timedLoad func() time.Duration

func (timedLoad) prepare(context.Context) error         { return nil }
func (timedLoad) finish(context.Context, *report) error { return nil }

func (l timedLoad) operate(context.Context, int, *rand.Rand) error {
	<-time.After(l())
	return nil
}

// runTimed runs a load on a virtual clock.
func runTimed(t *testing.T, o options, load timedLoad) (result *report) {
	synctest.Test(t, func(t *testing.T) {
		var err error
		result, err = newRun(&o, nil).run(t.Context(), load)
		require.NoError(t, err)
	})
	return result
}

func TestBenchKeepsItsRate(t *testing.T) {
	for _, rate := range []int64{1, 7, 1000} {
		r := runTimed(t, options{inflight: 8, rate: rate, duration: 3 * time.Second}, func() time.Duration { return 2 * time.Millisecond })
		require.Equal(t, 3*rate, r.Ops)
		require.InEpsilon(t, rate, r.OpsPerSec, 0.01)
		require.InEpsilon(t, 2000, r.Max, 0.01)
		require.Zero(t, *r.NotStarted)
	}
}

func TestBenchCountsTheWaitOfRequestsBehindAStall(t *testing.T) {
	next := 2 * time.Second
	r := runTimed(t, options{inflight: 1, rate: 100, duration: 10 * time.Second}, func() (d time.Duration) {
		d, next = next, 0
		return d
	})
	require.EqualValues(t, 1000, r.Ops)
	require.InEpsilon(t, 1.5e6, r.P95, 0.02, "a fifth of the requests were due during the stall")
}

func TestBenchEndsOnTimeAndReportsARateThatItCannotReach(t *testing.T) {
	r := runTimed(t, options{inflight: 1, rate: 100, duration: time.Second}, func() time.Duration { return 300 * time.Millisecond })
	require.EqualValues(t, 4, r.Ops)
	require.EqualValues(t, 96, *r.NotStarted)
}

func TestASignalEndsABenchThatWaitsForItsNextRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
		defer cancel()
		begin, o := time.Now(), options{inflight: 64, rate: 1, duration: time.Hour}
		_, err := newRun(&o, nil).run(ctx, timedLoad(func() time.Duration { return 0 }))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, time.Second/2, time.Since(begin))
	})
}
