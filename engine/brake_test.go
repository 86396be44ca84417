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
		require.Zero(t, b.Force())
		b.Observe(1, 1)
		require.Equal(t, 1.0, b.Force())
		b.Observe(1, 1)
		require.Zero(t, b.Force(), "nothing was written")
		for i, c := range []struct{ backlog, force float64 }{{0, 1}, {10, 1}, {15, 0.75}, {30, 0}, {40, 0}} {
			b.Observe(uint64(2+i), engine.Slack(c.backlog, 10, 30))
			require.Equal(t, c.force, b.Force(), "at a backlog of %v", c.backlog)
		}
		b.Observe(10, 1)
		time.Sleep(time.Second) //sleep: virtual time
		require.Zero(t, b.Force(), "the engine's debt is not polled")
	})
}

func TestDutyLeavesTwoThirdsOfTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d engine.Duty
		began := time.Now()
		d.Step(2)
		for range 1000 {
			time.Sleep(100 * time.Microsecond) //sleep: work, in virtual time
			d.Step(2)
		}
		require.Equal(t, 300*time.Millisecond, time.Since(began))
	})
}
