package badgerdb

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheCollectorPausesLessTheMoreItLags(t *testing.T) {
	used := map[uint32]int64{1: 400, 2: 600}
	b := tolerance{10, 1.5}.budget(used, math.MaxInt64)
	for bytes, want := range map[int64]time.Duration{1000: time.Second, 2500: time.Second, 3000: time.Second / 2, 3500: 0, 9000: 0} {
		require.InDelta(t, want, b.shorten(time.Second, bytes), 1, "files of %d bytes", bytes)
	}
	require.Zero(t, tolerance{10, 1.5}.budget(used, 100).shorten(time.Second, 1200), "the disk is almost full")
	require.Equal(t, time.Second, budget{}.shorten(time.Second, 9000))
}
