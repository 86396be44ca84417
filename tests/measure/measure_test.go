package measure

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestStatistics(t *testing.T) {
	values := []float64{40, 10, 30, 20}
	require.Equal(t, "25.00 [10.00, 40.00]", SpreadOf(values).String())
	require.Equal(t, 30.0, Median(values[:3]))
	for p, want := range map[int]float64{1: 10, 50: 20, 51: 30, 99: 40, 100: 40} {
		require.Equal(t, want, Percentile(values, p), "p%d", p)
	}
	require.Equal(t, []float64{40, 10, 30, 20}, values, "sorting would separate the pairs")
}

func TestRatioComparesWithinPairs(t *testing.T) {
	require.Equal(t, Spread{Median: 2, Low: 0.5, High: 3}, Ratio([]int64{2, 30, 50}, []int64{1, 10, 100}))
}

func TestSidesAlternateAfterTheWarmUp(t *testing.T) {
	var order []int
	runs, err := AlternateWarm(2, func(side int) (int, error) {
		order = append(order, side)
		return len(order), nil
	})
	require.NoError(t, err)
	require.Equal(t, []int{0, 1, 0, 1, 0, 1}, order)
	require.Equal(t, [2][]int{{3, 5}, {4, 6}}, runs)

	_, err = Alternate(1, func(int) (int, error) { return 0, io.EOF })
	require.ErrorIs(t, err, io.EOF)
}

func TestLoad(t *testing.T) {
	const s = time.Second // which each request takes
	for name, c := range map[string]struct {
		load    Load
		want    Result
		latency time.Duration // of the last request
	}{
		"full speed":     {Load{Workers: 3, Duration: 4 * s}, Result{12, 4 * s}, s},
		"fixed rate":     {Load{Workers: 3, Duration: 4 * s, Rate: 0.5}, Result{2, 3 * s}, s},
		"falling behind": {Load{Workers: 1, Duration: s, Rate: 4}, Result{4, 4 * s}, 4*s - 3*s/4},
	} {
		synctest.Test(t, func(t *testing.T) {
			latencies := make([]time.Duration, c.load.Workers)
			got, err := c.load.Run(func(worker int, due time.Time) error {
				time.Sleep(s) //sleep: the clock is virtual
				latencies[worker] = time.Since(due)
				return nil
			})
			require.NoError(t, err, name)
			require.Equal(t, c.want, got, name)
			require.Equal(t, c.latency, Percentile(latencies, 100), name)
		})
	}
}

func TestAWorkerStopsAtItsFirstError(t *testing.T) {
	got, err := Load{Workers: 2, Duration: time.Minute}.Run(func(int, time.Time) error { return io.EOF })
	require.ErrorIs(t, err, io.EOF)
	require.Equal(t, 2, got.Requests)
}
