package bulk

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

func TestTheLimiterKeepsItsRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, step := range []int{10, 1000, 10_000} {
			l, began := NewLimiter(1000), time.Now()
			for range 10_000 / step {
				require.NoError(t, l.Wait(t.Context(), step))
			}
			require.InDelta(t, 10, time.Since(began).Seconds(), 0.1)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, NewLimiter(1).Wait(ctx, 1<<30), context.DeadlineExceeded)
		require.NoError(t, NewLimiter(0).Wait(t.Context(), 1<<30))
	})
}

func TestOnlyTemporaryFailuresAreRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for failure, want := range map[error]time.Duration{
			&client.Unavailable{}: time.Minute, &client.OutcomeUnknown{}: time.Minute, &client.Refused{}: 0, errors.New("other"): 0,
		} {
			began := time.Now()
			require.Same(t, failure, Retry(t.Context(), func() error { return failure }))
			require.Equal(t, want, time.Since(began))
		}
	})
}
