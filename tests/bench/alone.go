package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/flotillakv/flotilla/env"
)

// This file keeps other work out of a run: that of another side, and that of an earlier load. It also
// reports the work of other programs.

// inNewDir gives a side a directory for one turn. After a failure the directory stays, with its logs.
func inNewDir(parent string, use func(dir string) error) error {
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(parent, "turn-")
	if err != nil {
		return err
	}
	if err := use(dir); err != nil {
		return err
	}

	// Otherwise the kernel would write this side's pages, and free its blocks, in the next turn.
	defer syscall.Sync()
	return os.RemoveAll(dir)
}

const (
	// Servers are quiet while they use less than quietCores. A fold or a compaction takes a whole core.
	quietCores  = 0.4
	quietSample = 200 * time.Millisecond

	// quietAfterFill exceeds the time for which writes wait until they are folded.
	quietAfterFill = 1600 * time.Millisecond
)

// awaitQuiet returns when a side's servers have been quiet for some time without a break.
func awaitQuiet(ctx context.Context, s side, atLeast time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()

	for quiet := time.Duration(0); quiet < atLeast; {
		before, err := s.cpu()
		if err != nil {
			return err
		}
		if err := env.Real().Sleep(ctx, quietSample); err != nil {
			return fmt.Errorf("the servers of %s stay busy without a load: %w", s.name(), err)
		}
		after, err := s.cpu()
		if err != nil {
			return err
		}

		quiet += quietSample
		if (after - before).Seconds() >= quietCores*quietSample.Seconds() {
			quiet = 0
		}
	}
	return nil
}

// runWhenQuiet is [entrant.run] after the background work of the earlier loads.
func (e entrant) runWhenQuiet(ctx context.Context) (result, error) {
	if err := awaitQuiet(ctx, e.side, quietSample); err != nil {
		return result{}, err
	}
	return e.run(ctx)
}

// machineCPU returns the time for which the machine's cores have been busy, or taken by its hypervisor.
// It is 0 except on Linux.
func machineCPU() time.Duration {
	const tick = 10 * time.Millisecond
	var user, nice, system, idle, waiting, irq, softIRQ, stolen time.Duration
	stat, _ := os.ReadFile("/proc/stat")
	_, _ = fmt.Sscanf(string(stat), "cpu %d %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &waiting, &irq, &softIRQ, &stolen)
	return (user + nice + system + irq + softIRQ + stolen) * tick
}

// disturbingCores is well above what the kernel's own threads do for a side.
const disturbingCores = 0.4

// warnOfDisturbance names the rows with a run that has shared the machine.
func warnOfDisturbance(w io.Writer, rows []row) {
	var names []string
	for _, r := range rows {
		disturbed := slices.ContainsFunc(slices.Concat(r.Ours, r.Theirs), func(r result) bool { return r.OtherCores > disturbingCores })
		if r.Against == "etcd" && disturbed && !slices.Contains(names, r.Op) {
			names = append(names, r.Op)
		}
	}
	if len(names) > 0 {
		fmt.Fprintf(w, "\nDo not quote these loads, because other programs took over %g cores in a run: %s.\n",
			disturbingCores, strings.Join(names, "; "))
	}
}

// runsOfLoad returns the runs of one load, from turns that have a result for each load.
func runsOfLoad(turns [][]result, load int) (runs []result) {
	for _, turn := range turns {
		runs = append(runs, turn[load])
	}
	return runs
}
