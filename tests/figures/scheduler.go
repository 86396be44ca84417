package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// timestampsGoal is per CPU-second of the scheduler, for batched requests.
const timestampsGoal = 1_000_000

// withScheduler runs f against a scheduler process that has no stores.
func withScheduler(binary string, f func(context.Context, *process.Role) error) (err error) {
	if binary, err = filepath.Abs(binary); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "flotilla-figures-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	c, err := process.StartCluster(ctx, process.ClusterOptions{Binary: binary, Dir: dir, Replicas: 3})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Kill()) }()
	if err := c.Scheduler.WaitReady(ctx); err != nil {
		return err
	}
	return f(ctx, c.Scheduler)
}

// cost returns how long f takes, and how much CPU time the scheduler uses meanwhile.
func cost(scheduler *process.Role, f func() error) (took, cpu time.Duration, err error) {
	before, err := scheduler.CPU()
	if err != nil {
		return 0, 0, err
	}
	began := time.Now()
	if err := f(); err != nil {
		return 0, 0, err
	}
	after, err := scheduler.CPU()
	return time.Since(began), after - before, err
}

func measureTimestamps(binary string, lasts time.Duration) error {
	return withScheduler(binary, func(ctx context.Context, scheduler *process.Role) error {
		c, err := client.New(ctx, []string{scheduler.Address}, client.Options{})
		if err != nil {
			return err
		}
		defer c.Close()
		t, missed := newTable("timestamps through one client", "a second", "a CPU-second of the scheduler", "goal"), false
		for _, load := range []struct{ callers, count int }{{1, 1}, {256, 1}, {1, 1000}} {
			var drawn int64
			took, cpu, err := cost(scheduler, func() (err error) {
				drawn, err = drawTimestamps(ctx, c, load.callers, load.count, lasts)
				return err
			})
			if err != nil {
				return err
			}
			if cpu == 0 { // the rate would be infinite, and meet the goal
				return fmt.Errorf("-timestamps %v is too short to measure CPU time; try 10s", lasts)
			}
			perCore, goal := float64(drawn)/cpu.Seconds(), ""
			if load.callers*load.count > 1 {
				goal, missed = fmt.Sprint(timestampsGoal), missed || perCore < timestampsGoal
			}
			t.AppendRow(table.Row{fmt.Sprintf("callers: %d, in each call: %d", load.callers, load.count),
				fmt.Sprintf("%.0f", float64(drawn)/took.Seconds()), fmt.Sprintf("%.0f", perCore), goal})
		}
		t.Render()
		return missedGoal(missed)
	})
}

// drawTimestamps does not use measure.Load, because calls are so cheap that reading the clock for
// each would slow the callers down.
func drawTimestamps(ctx context.Context, c *client.Client, callers, count int, lasts time.Duration) (int64, error) {
	var drawn atomic.Int64
	var over atomic.Bool
	defer time.AfterFunc(lasts, func() { over.Store(true) }).Stop()
	var running sync.WaitGroup
	errs := make([]error, callers)
	for i := range callers {
		running.Go(func() {
			for errs[i] == nil && !over.Load() {
				_, _, errs[i] = c.GetTSBatch(ctx, uint32(count))
				drawn.Add(int64(count))
			}
		})
	}
	running.Wait()
	return drawn.Load(), errors.Join(errs...)
}
