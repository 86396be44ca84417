package engine_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
)

func TestTheBrakeIsOnWhileAnEngineKeepsUpWithWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b engine.Brake
		require.False(t, b.On())
		b.Observe(1, true)
		require.True(t, b.On())
		b.Observe(1, true)
		require.False(t, b.On(), "nothing was written")
		b.Observe(2, true)
		b.Observe(3, false)
		require.False(t, b.On(), "the engine lags")
		b.Observe(4, true)
		time.Sleep(time.Second) //sleep: virtual time
		require.False(t, b.On(), "nobody watches the engine")
	})
}

func TestDutyLeavesTwoThirdsOfTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d engine.Duty
		began := time.Now()
		d.Step()
		for range 1000 {
			time.Sleep(100 * time.Microsecond) //sleep: work, in virtual time
			d.Step()
		}
		require.Equal(t, 300*time.Millisecond, time.Since(began))
	})
}
