package finding

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// fills gives store 1 some of its 100 GiB for a minute, and reports whether its disk is then filling.
func (w *world) fills(gibibytes float64) bool {
	w.stores[0].stats.Available = uint64(gibibytes * (1 << 30))
	return slices.Contains(named(w.wait(time.Minute)), "disk-filling:1")
}

func TestADiskNearTheThresholdCausesOneFinding(t *testing.T) {
	w := newWorld(t, 3)
	require.False(t, w.fills(6))
	for _, left := range []float64{4.9, 7, 4.9, 7} {
		require.True(t, w.fills(left), left)
	}
	require.False(t, w.fills(8))
	require.False(t, w.fills(6))
}

func TestADiskThatFillsFastIsReportedEarly(t *testing.T) {
	w := newWorld(t, 3)
	for minute := range 120 {
		left := 21 - float64(minute)/60
		require.Equal(t, left < 20, w.fills(left), left)
	}
	require.Regexp(t, "about 1[89] hours at the recent rate", w.look(0).Findings[0].Text)

	w.wait(maxTrend)
	require.False(t, w.fills(19), "the growth has ended")
}

func TestCompactionsAndSlowGrowthDoNotFillADisk(t *testing.T) {
	w := newWorld(t, 3)
	for minute := range 200 {
		require.False(t, w.fills(18-float64(minute%8)-float64(minute)/1000), minute)
	}
}
