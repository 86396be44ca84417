package resolvelock

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/base"
)

func TestGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g *Grace
		var down, reconnected bool
		var lead time.Duration
		now := func() uint64 { return base.ComposeTS(time.Now().Add(lead).UnixMilli(), 0) }
		g = NewGrace(nil, func(ctx context.Context) (uint64, error) {
			if down {
				<-ctx.Done()
				return 0, ctx.Err()
			}
			g.observe(now(), reconnected)
			return now(), nil
		})
		spared := func(start uint64) bool { return g.Spare(t.Context(), start, 100) }
		pass := func(d time.Duration) {
			time.Sleep(d) //sleep: the clock is simulated
		}

		old := now()
		pass(time.Second)
		g.observe(now(), true)
		require.False(t, spared(old), "the first stream follows no outage")

		start := now()
		pass(time.Second)
		require.False(t, spared(start), "the stream is unbroken")

		start, down = now(), true
		pass(time.Minute)
		require.True(t, spared(start), "the store has not found the new leader")
		require.False(t, spared(old))

		down, reconnected = false, true
		require.True(t, spared(start))
		require.False(t, spared(old), "it had expired before")

		later := now()
		pass(minGracePeriod - time.Millisecond)
		require.True(t, spared(start))
		require.False(t, spared(later), "it began afterwards")
		pass(time.Millisecond)
		require.False(t, g.Spare(t.Context(), start, 4000), "a live gateway has renewed its lock by now")

		pass(gracePeriod - minGracePeriod - time.Millisecond)
		require.True(t, g.Spare(t.Context(), start, 20_000), "this is a lock of client-go")
		pass(time.Millisecond)
		require.False(t, g.Spare(t.Context(), start, 20_000), "further streams do not extend the period")

		start = now()
		lead = time.Hour
		require.True(t, spared(start), "the new leader's timestamps jump")
	})
}
