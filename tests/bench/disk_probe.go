package main

import (
	"context"
	"os"
	"time"
)

const (
	probeInterval = 20 * time.Millisecond

	// slowSync is a sync that no put within the goal for latency can have waited for.
	slowSync = 50 * time.Millisecond
)

// probeDisk syncs one block of a file in dir again and again until ctx ends, and reports each slow
// sync. It tells stalls of the disk from stalls of a store.
func probeDisk(ctx context.Context, dir string, report func(time.Duration)) error {
	file, err := os.CreateTemp(dir, "probe")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	block := make([]byte, 4096)
	for ; ctx.Err() == nil; time.Sleep(probeInterval) {
		if _, err := file.WriteAt(block, 0); err != nil {
			return err
		}
		began := time.Now()
		if err := file.Sync(); err != nil {
			return err
		}
		if took := time.Since(began); took > slowSync {
			report(took)
		}
	}
	return nil
}
