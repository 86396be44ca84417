package failover

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// play lets eight callers overlap at random for so many calls. The oracle serves a call between its
// beginning and its end, and plant may change what it gives.
func play(o *Order, calls int, plant func(call int, last uint64) uint64) (kept int, err error) {
	type caller struct {
		step  int
		call  Call
		last  uint64
		count uint32
	}
	var callers [8]caller
	random, clock := rand.New(rand.NewPCG(1, 2)), uint64(1<<40)
	for served := 0; served < calls && err == nil; {
		c := &callers[random.IntN(len(callers))]
		switch c.step++; c.step % 3 {
		case 1:
			c.call = o.Begin()
		case 2:
			c.count = 1 + random.Uint32N(200)
			clock = plant(served, clock+uint64(c.count))
			c.last = clock
			served++
		default:
			err = c.call.End(c.last, c.count)
			kept = max(kept, len(o.recent))
		}
	}
	return kept, err
}

func TestOrderKeepsLittleOfALongHistory(t *testing.T) {
	var o Order
	kept, err := play(&o, 110_000, func(_ int, last uint64) uint64 { return last })
	require.NoError(t, err)
	timestamps, _ := o.Count()
	require.Greater(t, timestamps, uint64(10_000_000))
	require.Less(t, kept, 200)
}

func TestOrderFindsAPlantedRegression(t *testing.T) {
	for _, back := range []uint64{1, 150, 1 << 18} {
		for planted := 100; planted < 300; planted++ {
			_, err := play(new(Order), 1000, func(call int, last uint64) uint64 {
				if call == planted {
					return last - back
				}
				return last
			})
			require.Error(t, err, "call %d goes back by %d", planted, back)
		}
	}
}

func TestOrderTellsRepeatsFromRegressions(t *testing.T) {
	var o Order
	slow, twin, failed := o.Begin(), o.Begin(), o.Begin()
	require.NoError(t, o.Begin().End(100, 10))
	require.NoError(t, o.Begin().End(200, 10))
	failed.Fail()
	require.NoError(t, slow.End(90, 10), "it overlaps the others")
	require.ErrorContains(t, twin.End(105, 6), "timestamp 100 was given twice")
	require.ErrorContains(t, o.Begin().End(150, 1), "went back", "although it is unique")
	require.Empty(t, o.recent)
}
