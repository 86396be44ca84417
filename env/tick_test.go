package env_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
)

func TestLoopsThatBeginApartWakeUpTogether(t *testing.T) {
	for _, late := range []time.Duration{0, time.Nanosecond, 999 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			second := time.Now() // virtual time begins at a whole second
			require.NoError(t, env.Real().Sleep(t.Context(), late))
			require.NoError(t, env.AwaitTick(t.Context(), env.Real(), time.Second))
			require.Equal(t, time.Second, time.Since(second))
		})
	}
}
