package node

import (
	"math"
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/quantity"
)

func TestTheCacheGrowsWithTheLimit(t *testing.T) {
	for _, c := range []struct {
		engine        string
		limit, set    quantity.Size // MiB
		cache, answer int           // MiB
	}{
		{Pebble, 280, 0, 8, 48},
		{Pebble, 1 << 10, 0, 79, 149},
		{Pebble, 4 << 10, 0, 519, 1071},
		{Pebble, 8 << 10, 0, 1506, 2047},
		{Pebble, 64 << 10, 0, 4128, 2047},
		{Pebble, 64 << 10, 100, 100, 2047},
		{Badger, 64 << 10, 0, 0, 2047},
	} {
		config := DefaultConfig()
		config.Storage.Engine, config.Storage.DataDir = c.engine, t.TempDir()
		config.Storage.MemoryLimit, config.Storage.CacheSize = c.limit*mib, c.set*mib
		s := config.settle()
		require.EqualValues(t, c.cache, (int64(config.Storage.CacheSize)+s.loan)/mib, "%+v", c)
		require.LessOrEqual(t, config.Storage.CacheSize/mib, max(32, c.set), "a copy of the printed size must not fix the loan")
		require.Equal(t, c.answer, s.largestAnswer()/mib, "%+v", c)
		require.NoError(t, config.Validate())
	}
}

func TestTheLoanIsDueAsTheHeapFills(t *testing.T) {
	for live, due := range map[int64]int64{0: 0, 400: 0, 500: 50, 600: 100, 900: 100} {
		require.Equal(t, due, loanDue(100, live, 800), "%d bytes are live", live)
	}

	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	runtime.GC() // it measures the live heap
	n := &Node{memory: shares{loan: 100}}
	n.config.Storage.MemoryLimit = 1 << 40
	require.Zero(t, n.cacheWithheld())

	n.config.Storage.MemoryLimit = 1 << 10
	require.EqualValues(t, 100, n.cacheWithheld())

	debug.SetMemoryLimit(1 << 40)
	require.Zero(t, n.cacheWithheld())
}
