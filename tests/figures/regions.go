package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/flotillakv/flotilla/tests/process"
)

// The goals of sleeping regions: what they add to an empty cluster.
const (
	sleepingMemoryGoal = 120 << 20
	sleepingCPUGoal    = 0.01
)

// asleep is what idle regions add to a cluster of three stores.
type asleep struct {
	regions   int
	memory    int64
	cpu       float64
	splitting time.Duration
}

// sleepingRegions cuts the key space of an empty cluster into so many regions, lets
// them fall asleep, and compares.
func sleepingRegions(binary string, regions int, settle time.Duration, engine, heap string) (a asleep, err error) {
	dir, err := os.MkdirTemp("", "flotilla-figures-")
	if err != nil {
		return a, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Minute)
	defer cancel()
	dev, err := process.StartDev(ctx, binary, dir, 3, engineFlag(engine)...)
	if err != nil {
		return a, err
	}
	defer func() { err = errors.Join(err, dev.Stop(time.Minute)) }()
	if err := dev.StopBalancing(ctx); err != nil { // a transfer wakes its region
		return a, err
	}

	emptyMemory, emptyCPU, err := usage(dev, settle, settle)
	if err != nil {
		return a, err
	}
	begin := time.Now()
	var keys [][]byte
	for i := 1; i < regions; i++ {
		keys = append(keys, fmt.Appendf(nil, "region-%06d", i))
	}
	if err := split(ctx, dev.Ready.Scheduler, keys); err != nil {
		return a, err
	}
	a.splitting, a.regions = time.Since(begin), regions
	// They are measured once, report once more, and fall asleep.
	memory, cpu, err := usage(dev, 4*settle, 2*settle)
	a.memory, a.cpu = memory-emptyMemory, cpu-emptyCPU
	if err == nil && heap != "" {
		err = saveHeap(dev.Ready.Stores[0].StatusAddress, heap)
	}
	return a, err
}

// saveHeap keeps what lives on the heap of a process, for go tool pprof.
func saveHeap(status, file string) error {
	response, err := http.Get("http://" + status + "/debug/pprof/heap?gc=1")
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // read to the end or given up
	profile, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	return os.WriteFile(file, profile, 0o644)
}

// usage waits, and then looks for a while.
func usage(dev *process.Dev, wait, look time.Duration) (memory int64, cpu float64, err error) {
	time.Sleep(wait)
	before, err := dev.CPU()
	if err != nil {
		return 0, 0, err
	}
	time.Sleep(look)
	after, err := dev.CPU()
	if err != nil {
		return 0, 0, err
	}
	memory, err = dev.Memory()
	return memory, (after - before).Seconds() / look.Seconds(), err
}
