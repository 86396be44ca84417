package env_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
)

// Tasks take slots while others give up waiting. The limit holds, and no slot is lost.
func TestSlotsKeepTheirNumber(t *testing.T) {
	for seed := range uint64(50) {
		w := env.NewCoroutines(time.Unix(0, 0), seed)
		slots, inside, most := env.NewSlots(w, 2), 0, 0
		pause := func() { _ = w.Sleep(t.Context(), time.Duration(w.Rand().IntN(4))) }
		for range 12 {
			ctx, cancel := context.WithCancel(t.Context())
			w.Go(func() { pause(); cancel() })
			w.Go(func() {
				if slots.Acquire(ctx) == nil {
					inside++
					most = max(most, inside)
					pause()
					inside--
					slots.Release()
				}
			})
		}
		require.NoError(t, w.Run(func() {
			_ = w.Sleep(t.Context(), time.Second)
			require.NoError(t, slots.Acquire(t.Context()))
			require.NoError(t, slots.Acquire(t.Context()))
		}), "seed %d", seed)
		require.LessOrEqual(t, most, 2, "seed %d", seed)
	}
}
