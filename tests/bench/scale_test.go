package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheBusiestStoreDecidesTheCapacity(t *testing.T) {
	const s = time.Second
	r := scaleRow{
		baseline: []scaleRun{{Ops: 200_000, Stores: []time.Duration{9 * s, 9 * s, 9 * s}}},
		Runs:     []scaleRun{{Ops: 100_000, Stores: []time.Duration{s, 3 * s, s, s}, Scheduler: s / 5}},
	}
	require.InDelta(t, 1.5, r.capacity().Median, 1e-9)
	require.Equal(t, "2.00", r.median(scaleRun.unevenness))
	require.Equal(t, "500 thousand", r.schedulerLimit())
}

func TestScaleAndZonesRejectBadFlags(t *testing.T) {
	common := [][]string{{"-rows", "scan"}, {"-engines", "rocks"}, {"-pairs", "0"}, {"-regions", "1"}, {"-inflight", "0"}}
	for _, args := range append(common, []string{"-stores", "2,3"}, []string{"-stores", "21"}) {
		_, err := readScaling(args)
		require.ErrorContains(t, err, args[0])
	}
	for _, args := range append(common, []string{"-round-trips", "30"}, []string{"-round-trips", "1s"}) {
		_, err := readZoning(args)
		require.ErrorContains(t, err, args[0])
	}
}
