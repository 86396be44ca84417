package slowscore_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore/slowscore"
)

func TestSlowScoreRisesFastAndFallsSlowly(t *testing.T) {
	const interval = 10 * time.Second
	s := slowscore.New(500 * time.Millisecond)
	writes := func(n, late int) uint64 {
		for i := range n {
			took := time.Millisecond
			if i < late {
				took = 501 * time.Millisecond
			}
			s.Observe(took)
		}
		return s.Pass(interval)
	}
	require.EqualValues(t, 1, writes(0, 0), "nothing was written")
	require.EqualValues(t, 1, writes(100, 0))
	require.EqualValues(t, 1, writes(1000, 10), "a hundredth is hardly felt")
	before := uint64(1)
	for range 6 {
		now := writes(100, 100)
		require.Greater(t, now, before)
		before = now
	}
	writes(100, 100)
	require.EqualValues(t, 100, writes(100, 100), "and not beyond")
	intervals := 0
	for ; writes(100, 0) > 1; intervals++ {
		require.Less(t, intervals, 31)
	}
	require.Greater(t, intervals, 25, "it takes five minutes")
}
