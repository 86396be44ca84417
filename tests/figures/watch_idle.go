package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	idleWatches     = 1000
	idleWatchesGoal = 0.02 // of a core, in all servers together
)

// measureIdleWatches compares an idle cluster without and with watches, which together cover all regions.
func measureIdleWatches(binary, engine string, regions int, settle time.Duration) error {
	return withTxnCluster(binary, engine, regions, func(ctx context.Context, c *process.Cluster, kv *client.Client) error {
		if err := awaitSleep(ctx, c, settle); err != nil {
			return err
		}
		look := func() error { return pause(ctx, 2*settle) }
		quiet, _, err := idleCost(ctx, c, look)
		if err != nil {
			return err
		}
		var marks atomic.Int64
		ranges := make([]client.Watch, idleWatches)
		for i := range ranges {
			ranges[i] = client.Watch{From: readKey(i, idleWatches), To: readKey(i+1, idleWatches)}
		}
		var w *watchers
		var opening time.Duration
		_, woken, err := idleCost(ctx, c, func() error {
			began := time.Now()
			w = startWatchers(ctx, kv, ranges, func(client.Event) { marks.Add(1) })
			opening = time.Since(began)
			return pause(ctx, settle/2)
		})
		if err != nil {
			return err
		}
		marks.Store(0)
		ownBefore, errBefore := process.CPU(os.Getpid())
		watched, messages, err := idleCost(ctx, c, look)
		own, errAfter := process.CPU(os.Getpid())
		seconds := 2 * settle.Seconds()
		rate := float64(marks.Load()) / idleWatches / seconds
		if err := errors.Join(err, errBefore, errAfter, w.finish()); err != nil {
			return err
		}
		share := func(cores float64) string { return fmt.Sprintf("%.1f %% of a core", 100*cores) }
		t := newTable(fmt.Sprintf("%d watches of %d idle regions x 3", idleWatches, regions), "goal", "measured")
		t.AppendRow([]any{"Raft messages of regions, from before the first watch", 0, woken + messages})
		t.AppendRow([]any{"CPU added to all servers together", share(idleWatchesGoal), share(watched - quiet)})
		t.AppendRow([]any{"CPU of all servers without watches", "", share(quiet)})
		t.AppendRow([]any{"CPU of the client", "", share((own - ownBefore).Seconds() / seconds)})
		t.AppendRow([]any{"marks a second, for each watch", "", fmt.Sprintf("%.2f", rate)})
		t.AppendRow([]any{"time until all have begun", "", opening.Round(time.Millisecond)})
		t.Render()
		return missedGoal(woken+messages > 0 || watched-quiet > idleWatchesGoal)
	})
}
