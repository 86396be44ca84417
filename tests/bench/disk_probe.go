package main

import (
	"context"
	"fmt"
	"os"
	"time"
)

const (
	probeInterval = 20 * time.Millisecond

	// slowSync is a sync that no put within the goal for latency can have waited for.
	slowSync = 50 * time.Millisecond

	// A stretch should not be quoted if one sync takes stalledSync, or if the slow ones together take
	// stalledShare of its time.
	stalledSync  = time.Second
	stalledShare = 0.01
)

// stalled reports whether the disk has distorted the figures of a stretch, which may be nil.
func (s *stretch) stalled() bool {
	return s != nil && (s.Whole.Sync >= stalledSync || s.Whole.Disk.Seconds() > stalledShare*s.Whole.Seconds)
}

// diskWarnings returns a sentence for each stretch in which the disk has stalled.
func (t turn) diskWarnings() (warnings []string) {
	check := func(s *stretch, load string) {
		if s.stalled() {
			warnings = append(warnings, fmt.Sprintf(
				"%v, %s: the disk stalled for %v of %.0f s, and its longest sync took %v; do not quote this run, but repeat it",
				t, load, short(s.Whole.Disk), s.Whole.Seconds, short(s.Whole.Sync)))
		}
	}
	check(t.Full, "full rate")
	check(t.Half, "half of the rate")
	return warnings
}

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
