package raftstore

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDeletedRangesHaveTheLastTimeOfEachKey(t *testing.T) {
	const keys = 20
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		var d deletedRanges
		var want [keys]uint64
		for range 6 {
			from, time := random.IntN(keys), random.Uint64N(10)
			to := from + 1 + random.IntN(keys-from)
			for k := from; k < to; k++ {
				want[k] = max(want[k], time)
			}

			var end []byte
			if to < keys {
				end = []byte{byte(to)}
			}
			d.add([]byte{byte(from)}, end, time)
		}

		least := random.Uint64N(5)
		for first := range byte(keys) {
			time, end := d.at([]byte{first}, least)
			require.True(t, beforeEnd([]byte{first}, end), "seed %d", seed)
			for k := first; k < keys && beforeEnd([]byte{k}, end); k++ {
				require.Equal(t, max(want[k], least), time, "seed %d, key %d", seed, k)
			}
		}
	}
}

func TestForgottenDeletedRangesCoverAllKeys(t *testing.T) {
	for _, size := range []int{1, 1 << 10} {
		var d deletedRanges
		d.add([]byte("a"), []byte("b"), 5)
		for i := range uint64(maxDeletedRanges) {
			d.add(make([]byte, size), []byte{1}, 10+i)
		}
		require.LessOrEqual(t, len(d.ranges), maxDeletedRanges)
		require.LessOrEqual(t, d.bytes, maxDeletedRangeBytes)

		time, _ := d.at([]byte("a"), 0)
		require.GreaterOrEqual(t, time, uint64(5))
		require.Less(t, time, uint64(maxDeletedRanges), "the recent ranges stay exact")
	}
}
