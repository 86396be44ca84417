package backoff

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
)

func TestPausesDoubleUpToTheLimit(t *testing.T) {
	b := Backoff{First: 10, Max: 50}
	for range 2 {
		for _, want := range []time.Duration{10, 20, 40, 50, 50} {
			require.Equal(t, want, b.Next())
		}
		b.Reset()
	}

	require.EqualValues(t, 5, Double(0, 10, 5), "the limit applies to the first pause too")
}

// recorder is an Env that records its pauses instead of waiting.
type recorder struct {
	env.Env
	pauses map[time.Duration]bool
}

func (r recorder) Sleep(ctx context.Context, d time.Duration) error {
	r.pauses[d] = true
	return ctx.Err()
}

func TestSleepLastsBetweenHalfOfThePauseAndAllOfIt(t *testing.T) {
	e := recorder{Env: env.Real(), pauses: map[time.Duration]bool{}}
	b := Backoff{First: 4, Max: 4}
	for range 1000 {
		require.NoError(t, b.Sleep(t.Context(), e))
	}
	require.Equal(t, map[time.Duration]bool{2: true, 3: true, 4: true}, e.pauses)
}

func TestSleepEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	b := Backoff{First: time.Hour, Max: time.Hour}
	require.ErrorIs(t, b.Sleep(ctx, env.Real()), context.Canceled)
}
