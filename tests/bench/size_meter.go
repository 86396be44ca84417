package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/tests/process"
)

const mebibyte = 1 << 20

// values are the figures of one run, in the order of the report.
type values []namedValue

type namedValue struct {
	name  string
	value float64
}

// partOf separates the name of a figure from that of its part, such as a role.
const partOf = " / "

// withParts returns the sum of the parts under a name, and then each part. All are multiplied by
// a factor.
func withParts(name string, parts map[string]float64, factor float64) values {
	all := values{{name, sum(parts) * factor}}
	if len(parts) > 1 {
		for _, part := range slices.Sorted(maps.Keys(parts)) {
			all = append(all, namedValue{name + partOf + part, parts[part] * factor})
		}
	}
	return all
}

func sum(parts map[string]float64) (total float64) {
	for _, part := range parts {
		total += part
	}
	return total
}

// cost is what a cluster has used for some work. The load's own CPU does not count.
type cost struct {
	consumption
	seconds float64
	retries int64
}

func (c *sizeCluster) meter(work func() error) (cost, error) {
	retries, before, begin := c.retries.Load(), c.supervisor.read(), time.Now()
	err := work()
	used := cost{seconds: time.Since(begin).Seconds(), retries: c.retries.Load() - retries}

	used.consumption = c.supervisor.read()
	used.dirtied -= before.dirtied
	for role := range used.cpu {
		if used.cpu[role] -= before.cpu[role]; used.cpu[role] == 0 && used.memory[role] == 0 {
			delete(used.cpu, role) // its processes had ended before
		}
	}
	return used, err
}

// perCall returns the time and the CPU of each of so many calls.
func (c cost) perCall(calls int) values {
	share := 1 / float64(calls)
	return append(values{{"seconds", c.seconds * share}}, withParts("CPU seconds", c.cpu, share)...)
}

// failedRequests returns nothing if no request has failed.
func (c cost) failedRequests() values {
	if c.retries == 0 {
		return nil
	}
	return values{{"failed requests", float64(c.retries)}}
}

// footprint returns the present memory and disk space, and the amounts of data that explain the
// space. A run is shorter than the journal's life, so the journal still has every write.
func (c *sizeCluster) footprint() (values, error) {
	all, fullest, err := c.diskSpace()
	if err != nil {
		return nil, err
	}
	live, written := float64(c.contents.bytes()), float64(c.contents.written.Load())

	return slices.Concat(
		withParts("memory, MiB", c.supervisor.read().memory, 1.0/mebibyte),
		values{{"all three disks, MiB", all / mebibyte}},
		withParts("fullest store, MiB", fullest, 1.0/mebibyte),
		values{
			{"fullest store at its peak, MiB", float64(c.peakDisk.Load()) / mebibyte},
			{"live keys and values, MiB", live / mebibyte},
			{"written keys and values, MiB", written / mebibyte},
			{"fullest store ÷ live", sum(fullest) / live},
		},
		c.shareOfPlannedDisk(),
	), nil
}

// plannedDisk is the space that the manual's rule gives each store, in bytes.
func (c *sizeCluster) plannedDisk() float64 {
	const raftLog = 1 << 30
	live, written := float64(c.contents.bytes()), float64(c.contents.written.Load())

	// Nothing has been collected yet, so the stores have every version that was written.
	if len(c.endpoints) == 0 {
		return 3.5*written + raftLog
	}
	return 2*live + 3*written + raftLog
}

func (c *sizeCluster) shareOfPlannedDisk() values {
	if c.production == nil {
		return nil
	}
	return values{{"its peak ÷ the manual's rule", float64(c.peakDisk.Load()) / c.plannedDisk()}}
}

// checkPlannedDisk fails if a store of our cluster has taken more space than the manual plans.
func (c *sizeCluster) checkPlannedDisk() error {
	if _, _, err := c.diskSpace(); err != nil {
		return err
	}
	if peak, planned := float64(c.peakDisk.Load()), c.plannedDisk(); peak > planned {
		return fmt.Errorf("a store has taken %.0f MiB, and the manual plans %.0f MiB", peak/mebibyte, planned/mebibyte)
	}
	return nil
}

// diskSpace returns the bytes of all stores, and those of the fullest store by its directories.
func (c *sizeCluster) diskSpace() (all float64, fullest map[string]float64, _ error) {
	for _, dir := range c.dataDirs {
		parts, err := bytesByDirectory(dir)
		if err != nil {
			return 0, nil, err
		}

		all += sum(parts)
		if sum(parts) > sum(fullest) {
			fullest = parts
		}
	}

	c.peakDisk.Store(max(c.peakDisk.Load(), int64(sum(fullest))))
	return all, fullest, nil
}

// watchDisk samples the disk space during some writes, because compactions need more than stays.
func (c *sizeCluster) watchDisk(writes func() error) error {
	done := make(chan struct{})
	var sampling sync.WaitGroup
	defer sampling.Wait()
	defer close(done)

	sampling.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(2 * time.Second):
				_, _, _ = c.diskSpace() // footprint reports an error that lasts
			}
		}
	})
	return writes()
}

// awaitFold waits until the gateways have folded the journal, so that reads go to the stores and the
// fold does not fall into the other cluster's turn. After a minute the run goes on without that.
func (c *sizeCluster) awaitFold(ctx context.Context) {
	if c.production == nil || len(c.endpoints) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	series := fmt.Sprintf("flotilla_gateway_etcd_tail_bytes{keyspace=%q}", sizeApp)
	for _, g := range c.production.Gateways {
		_ = process.Poll(ctx, 200*time.Millisecond, func() error {
			tail, err := g.Metric(ctx, series)
			if err == nil && tail > 4096 {
				err = fmt.Errorf("%s has %g bytes to fold", g.Name, tail)
			}
			return err
		})
	}
}

// awaitIdle waits until the servers take less than a tenth of a core, but at most for the limit.
func (c *sizeCluster) awaitIdle(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	for ctx.Err() == nil {
		used, _ := c.meter(func() error { return env.Real().Sleep(ctx, time.Second) })
		if sum(used.cpu) < used.seconds/10 {
			return
		}
	}
}
