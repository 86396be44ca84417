package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	watchedRateGoal = 0.8
	eventDelayGoal  = 200 * time.Millisecond

	committers = 64
	commitRun  = 3 * time.Second
)

// measureWatchUnderLoad loads one cluster without and with a watcher on all keys, in turns. It then
// commits at half the rate that it has reached without one.
func measureWatchUnderLoad(binary, engine string, regions, pairs int) error {
	return withTxnCluster(binary, engine, regions, func(ctx context.Context, c *process.Cluster, kv *client.Client) error {
		if err := c.SpreadLeaders(ctx, regions); err != nil {
			return err
		}
		rates, err := measure.AlternateWarm(pairs, func(side int) (float64, error) {
			if side == 0 {
				alone, err := commit(ctx, kv, commitRun, 0)
				return alone.Rate(), err
			}
			watched, _, err := commitWatched(ctx, kv, commitRun, 0)
			return watched.Rate(), err
		})
		if err != nil {
			return err
		}

		ratio, full := measure.Ratio(rates[1], rates[0]), measure.SpreadOf(rates[0])
		half, delays, err := commitWatched(ctx, kv, time.Duration(pairs)*commitRun, full.Median/2)
		if err != nil {
			return err
		}

		percentile := func(p int) time.Duration { return measure.Percentile(delays, p).Round(time.Millisecond) }
		t := newTable(fmt.Sprintf("a watch of all keys, %d regions x 3", regions), "goal", "measured")
		t.AppendRow([]any{"commits a second without it", "", full})
		t.AppendRow([]any{"rate with it, against that", watchedRateGoal, ratio})
		t.AppendRow([]any{"commits a second at half load", "", int(half.Rate())})
		t.AppendRow([]any{"from the start of a commit to its event, p99", eventDelayGoal,
			fmt.Sprintf("%v (median %v, worst %v)", percentile(99), percentile(50), percentile(100))})
		t.Render()
		return missedGoal(ratio.Median < watchedRateGoal || percentile(99) > eventDelayGoal)
	})
}

// commit runs transactions of one put, whose value has the time at which its commit began. A rate
// of 0 means as many as possible.
func commit(ctx context.Context, kv *client.Client, run time.Duration, rate float64) (measure.Result, error) {
	const stride = 7919 // a prime, so that successive puts go to different regions
	var count atomic.Int64
	load := measure.Load{Workers: committers, Duration: run, Rate: rate}
	return load.Run(func(int, time.Time) error {
		n := count.Add(1)
		return kv.Update(ctx, func(tx *client.Tx) error {
			value := make([]byte, 128)
			binary.BigEndian.PutUint64(value, uint64(time.Now().UnixNano()))
			return tx.Put(readKey(int(n*stride%readKeys), readKeys), value)
		})
	})
}

// commitWatched is commit with a watcher on all keys. It also returns the delay of each event.
func commitWatched(ctx context.Context, kv *client.Client, run time.Duration, rate float64) (done measure.Result, delays []time.Duration, err error) {
	now, err := kv.Now(ctx)
	if err != nil {
		return done, nil, err
	}
	w := startWatchers(ctx, kv, []client.Watch{{}}, func(e client.Event) {
		if e.Kind == client.EventPut && e.Start > now {
			delays = append(delays, time.Since(time.Unix(0, int64(binary.BigEndian.Uint64(e.Value)))))
		}
	})
	done, err = commit(ctx, kv, run, rate)
	if err = errors.Join(err, w.finish()); err == nil && len(delays) != done.Requests {
		err = fmt.Errorf("%d commits have caused %d events", done.Requests, len(delays))
	}
	return done, delays, err
}
