package lockwaits_test

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

var (
	figures = flag.Bool("figures", false, "measure with processes")
	goals   = flag.Bool("goals", true, "fail if a goal of speed is missed")
	clients = flag.Int("clients", 1000, "of the hot key")
	pairs   = flag.Int("pairs", 5, "runs with one client and with all, in turn; rings of each size; waits of each time-out")
	run     = flag.Duration("duration", 10*time.Second, "of each run on the hot key")
)

func TestFigures(t *testing.T) {
	if !*figures {
		t.Skip("needs -figures")
	}
	binary, err := process.Binary()
	require.NoError(t, err)
	t.Cleanup(process.Forget)
	running, err := process.StartCluster(t.Context(), process.ClusterOptions{Binary: binary, Dir: t.TempDir(), Stores: 3, Still: true})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, running.Kill()) })
	c := connect(t, running.Scheduler.Address)
	t.Run("rings", func(t *testing.T) { measureRings(t, c) })
	t.Run("timeouts", func(t *testing.T) { measureTimeouts(t, c) })
	t.Run("handover", func(t *testing.T) { measureHandovers(t, running.Endpoints()) })
	t.Run("hot", func(t *testing.T) { measureHotKey(t, running.Endpoints()) })
}

func measureRings(t *testing.T, c *cluster) {
	for size := 2; size <= 10; size++ {
		var took []time.Duration
		for range *pairs {
			members, closed := c.ring(size)
			took = append(took, members[victim(t, members)].ended.Sub(closed).Round(time.Millisecond))
		}
		t.Logf("ring of %2d: reported to one member after %v, at most %v", size, measure.Median(took), slices.Max(took))
		if *goals && slices.Max(took) > 200*time.Millisecond {
			t.Error("the goal is 200 ms")
		}
	}
}

func measureTimeouts(t *testing.T, c *cluster) {
	c.hold("1/held")
	for _, timeout := range []time.Duration{150 * time.Millisecond, 200 * time.Millisecond, 900 * time.Millisecond} {
		var late []time.Duration
		for range *pairs {
			start, began := c.begin(), time.Now()
			r, err := c.ask(start, "1/held", timeout.Milliseconds())
			late = append(late, (time.Since(began) - timeout).Round(100*time.Microsecond))
			require.NoError(t, err)
			require.Len(t, r.Errors, 1)
			require.NotNil(t, r.Errors[0].Locked)
		}
		t.Logf("time-out of %v: late by %v, at most %v", timeout, measure.Median(late), slices.Max(late))
		if slices.Min(late) < 0 || *goals && slices.Max(late) > 100*time.Millisecond {
			t.Error("the goal is 0 to 100 ms")
		}
	}
}

func measureHotKey(t *testing.T, endpoints []string) {
	db, err := client.Dial(t.Context(), endpoints, nil, client.Options{})
	require.NoError(t, err)
	defer db.Close()

	workers, runs := [2]int{1, *clients}, 0
	rates, err := measure.Alternate(*pairs, func(side int) (float64, error) {
		runs++
		return addUp(t, db, fmt.Sprint("1/hot/", runs), workers[side]), nil
	})
	require.NoError(t, err)

	ratio := measure.Ratio(rates[1], rates[0])
	t.Logf("%d clients reach %.2f of the rate of one (%.2f to %.2f)", *clients, ratio.Median, ratio.Low, ratio.High)
	if *goals && ratio.Median < 0.7 {
		t.Error("the goal is 0.7")
	}
}

// addUp lets n clients add to a key, and returns the commits per second. The time includes the
// transactions that are still waiting when no more begin.
func addUp(t *testing.T, db *client.Client, key string, n int) float64 {
	commits, longest := make([]int, n), make([]time.Duration, n)
	done, err := measure.Load{Workers: n, Duration: *run}.Run(func(i int, due time.Time) error {
		_, err := add(t.Context(), db, key)
		commits[i]++
		longest[i] = max(longest[i], time.Since(due))
		return err
	})
	require.NoError(t, err)

	counted, err := add(t.Context(), db, key)
	require.NoError(t, err)
	require.Equal(t, done.Requests, counted)
	rate := done.Rate()
	t.Logf("%4d clients: %.0f commits a second, %d to %d of each client, the longest took %v",
		n, rate, slices.Min(commits), slices.Max(commits), slices.Max(longest).Round(time.Millisecond))
	return rate
}

// add adds 1 to a key under its lock, and returns the number before.
func add(ctx context.Context, db *client.Client, key string) (before int, err error) {
	err = db.UpdateWith(ctx, client.TxOptions{Pessimistic: true, LockWait: wait.Deadline}, func(tx *client.Tx) error {
		value, found, err := tx.GetForUpdate(ctx, []byte(key))
		if before = 0; found {
			before, err = strconv.Atoi(string(value))
		}
		if err != nil {
			return err
		}
		return tx.Put([]byte(key), strconv.AppendInt(nil, int64(before+1), 10))
	})
	return before, err
}
