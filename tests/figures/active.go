package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

// What a put costs when the load is spread over so many regions, against one.
const (
	activeGoal    = 1.4
	activeRegions = 256
	activeKeys    = 100_000
)

// measureActive compares two clusters that run side by side and are loaded in turns.
func measureActive(binary string, engines []string, pairs int) error {
	t := newTable(fmt.Sprintf("CPU of all processes a put, %d active regions against one", activeRegions), "goal", "ratio", "one region", "many")
	missed := false
	for _, engine := range engines {
		err := activeRows(binary, engine, pairs, func(inflight int, one, many []float64) {
			ratio := measure.Ratio(many, one)
			t.AppendRow([]any{fmt.Sprintf("%s, %d in flight", engine, inflight), activeGoal, ratio, measure.SpreadOf(one).String() + " us", measure.SpreadOf(many).String() + " us"})
			missed = missed || ratio.Median > activeGoal
		})
		if err != nil {
			return fmt.Errorf("%s: %w", engine, err)
		}
	}
	t.Render()
	return missedGoal(missed)
}

func activeRows(binary, engine string, pairs int, row func(inflight int, one, many []float64)) (err error) {
	dir, err := os.MkdirTemp("", "flotilla-figures-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Minute)
	defer cancel()
	var sides [2]*process.Cluster
	for i := range sides {
		sides[i], err = process.StartCluster(ctx, process.ClusterOptions{Binary: binary, Dir: filepath.Join(dir, strconv.Itoa(i)), Stores: 3, Engine: engine, Still: true})
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, sides[i].Kill()) }()
	}
	var keys [][]byte
	for i := 1; i < activeRegions; i++ {
		keys = append(keys, fmt.Appendf(nil, "bench/%09d", i*activeKeys/activeRegions))
	}
	if err := split(ctx, sides[1].Scheduler.Address, keys); err != nil {
		return err
	}
	for _, inflight := range []int{64, 256} {
		costs, err := measure.AlternateWarm(pairs, func(i int) (float64, error) {
			return putCost(ctx, binary, sides[i], inflight)
		})
		if err != nil {
			return err
		}
		row(inflight, costs[0], costs[1])
	}
	return nil
}

// putCost loads a cluster for a while and returns the microseconds of CPU that all
// processes, the load included, took for each acknowledged put.
func putCost(ctx context.Context, binary string, c *process.Cluster, inflight int) (float64, error) {
	before, err := c.CPU()
	if err != nil {
		return 0, err
	}
	load := exec.CommandContext(ctx, binary, "bench", "raw", "--scheduler", c.Scheduler.Address, "--output", "json",
		"--op", "put", "--inflight", strconv.Itoa(inflight), "--keys", strconv.Itoa(activeKeys), "--duration", "4s")
	load.Stderr = os.Stderr
	out, err := load.Output()
	if err != nil {
		return 0, fmt.Errorf("flotilla bench raw: %w: %s", err, out)
	}
	after, err := c.CPU()
	if err != nil {
		return 0, err
	}
	var result struct {
		Ops int64 `json:"ops"`
	}
	if err := json.Unmarshal(out, &result); err != nil {
		return 0, err
	}
	used := after - before + load.ProcessState.UserTime() + load.ProcessState.SystemTime()
	return float64(used.Microseconds()) / float64(max(1, result.Ops)), nil
}
