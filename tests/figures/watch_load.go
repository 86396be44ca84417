package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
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
		var ratios, alone []float64
		for pair := range pairs + 1 {
			a, err := commit(ctx, kv, commitRun, 0)
			if err != nil {
				return err
			}
			b, _, err := commitWatched(ctx, kv, commitRun, 0)
			if err != nil {
				return err
			}
			if pair > 0 { // the first is to warm up
				ratios, alone = append(ratios, b.rate/a.rate), append(alone, a.rate)
			}
		}
		ratio, full := spreadOf(ratios), spreadOf(alone)
		half, delays, err := commitWatched(ctx, kv, time.Duration(pairs)*commitRun, time.Duration(2*float64(time.Second)/full.median))
		if err != nil {
			return err
		}
		slices.Sort(delays)
		percentile := func(p int) time.Duration { return delays[(len(delays)-1)*p/100].Round(time.Millisecond) }
		t := newTable(fmt.Sprintf("a watch of all keys, %d regions x 3", regions), "goal", "measured")
		t.AppendRow([]any{"commits a second without it", "", full})
		t.AppendRow([]any{"rate with it, against that", watchedRateGoal, ratio})
		t.AppendRow([]any{"commits a second at half load", "", int(half.rate)})
		t.AppendRow([]any{"from the start of a commit to its event, p99", eventDelayGoal,
			fmt.Sprintf("%v (median %v, worst %v)", percentile(99), percentile(50), percentile(100))})
		t.Render()
		return missedGoal(ratio.median < watchedRateGoal || percentile(99) > eventDelayGoal)
	})
}

// commits is the result of a run.
type commits struct {
	count int
	rate  float64
}

// commit runs transactions of one put, whose value has the time at which its commit began. One begins
// in each interval, or as many as possible if that is 0.
func commit(ctx context.Context, kv *client.Client, run, interval time.Duration) (commits, error) {
	const stride = 7919 // a prime, so that successive puts go to different regions
	var count atomic.Int64
	var clients sync.WaitGroup
	failures, began := make([]error, committers), time.Now()
	for i := range failures {
		clients.Go(func() {
			for failures[i] == nil && time.Since(began) < run {
				n := count.Add(1)
				time.Sleep(time.Duration(n)*interval - time.Since(began))
				failures[i] = kv.Update(ctx, func(tx *client.Tx) error {
					value := make([]byte, 128)
					binary.BigEndian.PutUint64(value, uint64(time.Now().UnixNano()))
					return tx.Put(readKey(int(n*stride%readKeys), readKeys), value)
				})
			}
		})
	}
	clients.Wait()
	return commits{int(count.Load()), float64(count.Load()) / time.Since(began).Seconds()}, cmp.Or(failures...)
}

// commitWatched is commit with a watcher on all keys. It also returns the delay of each event.
func commitWatched(ctx context.Context, kv *client.Client, run, interval time.Duration) (done commits, delays []time.Duration, err error) {
	now, err := kv.Now(ctx)
	if err != nil {
		return done, nil, err
	}
	w := startWatchers(ctx, kv, []client.Watch{{}}, func(e client.Event) {
		if e.Kind == client.EventPut && e.Start > now {
			delays = append(delays, time.Since(time.Unix(0, int64(binary.BigEndian.Uint64(e.Value)))))
		}
	})
	done, err = commit(ctx, kv, run, interval)
	if err = errors.Join(err, w.finish()); err == nil && len(delays) != done.count {
		err = fmt.Errorf("%d commits have caused %d events", done.count, len(delays))
	}
	return done, delays, err
}
