package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	expiryDelayGoal  = time.Second
	expiryMemoryGoal = 64 << 20
	expiringPutGoal  = 1.15

	expiryRegions = 256
	million       = 1_000_000
)

func measureExpiry(binary, earlier, engine, parts string, pairs int) (err error) {
	for part := range strings.SplitSeq(parts, ",") {
		switch part {
		case "delay":
			err = errors.Join(err, withTxnCluster(binary, engine, expiryRegions, measureExpiryDelay))
		case "memory":
			err = errors.Join(err, measureExpiryMemory(binary, engine))
		case "put":
			err = errors.Join(err, comparePuts(engine, pairs, putSide{binary, 0}, putSide{binary, time.Hour}))
		case "unused":
			err = errors.Join(err, comparePuts(engine, pairs, putSide{earlier, 0}, putSide{binary, 0}))
		default:
			return fmt.Errorf("-expiry has no part %q", part)
		}
	}
	return err
}

// expiringKey returns one of n keys, which ascend through all regions, and end with their number.
func expiringKey(i, n int) []byte { return fmt.Appendf(readKey(i, n), "/%09d", i) }

// scattered numbers n keys in another order, so that neighbours do not expire together.
func scattered(i, n int) time.Duration { return time.Duration(i*618_031%n) * time.Millisecond }

func loadExpiring(ctx context.Context, kv *client.Client, n int, deadline func(i int) time.Time) error {
	const batch = 500
	var next atomic.Int64
	return measure.Each(make([]int, 8), func(int) (err error) {
		for end := int(next.Add(batch)); end <= n && err == nil; end = int(next.Add(batch)) {
			err = kv.Update(ctx, func(tx *client.Tx) (err error) {
				for i := end - batch; i < end && err == nil; i++ {
					err = tx.PutUntil(expiringKey(i, n), make([]byte, 128), deadline(i))
				}
				return err
			})
		}
		return err
	})
}

// measureExpiryDelay lets one key fall due in each millisecond, and watches the first minute.
func measureExpiryDelay(ctx context.Context, c *process.Cluster, kv *client.Client) error {
	const loading, run = time.Minute, time.Minute
	if err := c.SpreadLeaders(ctx, expiryRegions); err != nil {
		return err
	}
	first := time.Now().Add(loading)
	deadline := func(i int) time.Time { return first.Add(scattered(i, million)) }
	if err := loadExpiring(ctx, kv, million, deadline); err != nil {
		return err
	}

	var delays []time.Duration
	w := startWatchers(ctx, kv, []client.Watch{{}}, func(e client.Event) {
		if e.Kind == client.EventDelete {
			i, _ := strconv.Atoi(string(e.Key[len(e.Key)-9:])) // a wrong key shows in the count
			if scattered(i, million) < run {
				delays = append(delays, time.Since(deadline(i)).Round(time.Millisecond))
			}
		}
	})
	time.Sleep(time.Until(first.Add(run + 5*expiryDelayGoal)))
	if err := w.finish(); err != nil {
		return err
	}
	if due := int(run.Milliseconds()); len(delays) != due {
		return fmt.Errorf("the watch has seen %d of %d deletions", len(delays), due)
	}

	p99 := measure.Percentile(delays, 99)
	t := newTable("1,000 expiries a second among a million deadlines", "goal", "measured")
	t.AppendRow([]any{"from a deadline to its event, p99", expiryDelayGoal,
		fmt.Sprintf("%v (median %v, worst %v)", p99, measure.Median(delays), measure.Percentile(delays, 100))})
	t.Render()
	return missedGoal(p99 > expiryDelayGoal)
}

type putSide struct {
	binary string
	ttl    time.Duration
}

// comparePuts gives each side a cluster of its own, and loads them in turns.
func comparePuts(engine string, pairs int, a, b putSide) error {
	var costs [2][]float64
	err := a.with(engine, func(runA func() (float64, error)) error {
		return b.with(engine, func(runB func() (float64, error)) (err error) {
			runs := [2]func() (float64, error){runA, runB}
			costs, err = measure.AlternateWarm(pairs, func(side int) (float64, error) { return runs[side]() })
			return err
		})
	})
	if err != nil {
		return err
	}

	ratio := measure.Ratio(costs[1], costs[0])
	t := newTable("binary", "time to live", "CPU of a put in microseconds", "ratio")
	t.AppendRow([]any{a.binary, a.ttl, measure.SpreadOf(costs[0]), ""})
	t.AppendRow([]any{b.binary, b.ttl, measure.SpreadOf(costs[1]), ratio})
	t.Render()
	return missedGoal(ratio.Median > expiringPutGoal)
}

// with starts the side's cluster. A run puts random keys, and returns the microseconds of CPU that
// the servers and the client have used for each.
func (s putSide) with(engine string, use func(run func() (float64, error)) error) error {
	return withTxnCluster(s.binary, engine, expiryRegions, func(ctx context.Context, c *process.Cluster, kv *client.Client) error {
		if err := c.SpreadLeaders(ctx, expiryRegions); err != nil {
			return err
		}
		cpu := func() (time.Duration, error) {
			servers, err := c.CPU()
			own, ownErr := process.CPU(os.Getpid())
			return servers + own, errors.Join(err, ownErr)
		}

		return use(func() (float64, error) {
			before, beforeErr := cpu()
			done, err := measure.Load{Workers: 256, Duration: commitRun}.Run(func(int, time.Time) error {
				_, err := kv.Txn().PutTTL(ctx, expiringKey(rand.IntN(million), million), make([]byte, 128), s.ttl)
				return err
			})
			after, afterErr := cpu()
			return float64((after - before).Microseconds()) / float64(done.Requests), errors.Join(beforeErr, err, afterErr)
		})
	})
}
