package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/tests/process"
)

// The keys of `flotilla bench`, and the prefix that so many of them share.
const (
	scaleKeys   = 100_000
	scalePrefix = "bench/0000"
)

// scaled is a cluster of one size. It is split, scattered and loaded by the commands that a user has.
type scaled struct {
	plan     scaling
	workload workload
	size     int
	cluster  *process.Cluster
}

func (c *scaled) start(ctx context.Context, engine string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	c.cluster, err = process.StartCluster(ctx, process.ClusterOptions{
		Binary: c.plan.binary, Dir: filepath.Join(c.plan.dir, engine, fmt.Sprint(c.workload.id, c.size)),
		Stores: c.size, Replicas: 3, Engine: engine,
	})
	if err != nil {
		return err
	}
	if err := c.awaitPlacement(ctx); err != nil {
		return err
	}

	kind := "raw"
	if c.workload.data == txnData {
		kind = "transactional"
	}
	_, err = c.command(ctx, "region presplit %d --prefix %s --alphabet digits --kind %s",
		c.plan.regions, scalePrefix, kind)
	if err != nil {
		return err
	}
	return c.awaitPlacement(ctx)
}

// awaitPlacement waits until every region has a leader and three replicas, and nothing moves.
func (c *scaled) awaitPlacement(ctx context.Context) error {
	api := c.cluster.Admin()
	return process.Poll(ctx, 200*time.Millisecond, func() error {
		running, _, err := api.Operators(ctx)
		if err != nil {
			return err
		}
		if len(running) > 0 {
			return fmt.Errorf("%d stores: %d operators still run", c.size, len(running))
		}

		list, _, err := api.Regions(ctx, nil, c.plan.regions+1)
		if err != nil {
			return err
		}
		for _, r := range list.Regions {
			if r.Leader == nil || len(r.Peers) != 3 {
				return fmt.Errorf("%d stores: region %d lacks a leader or three replicas", c.size, r.ID)
			}
		}
		return nil
	})
}

// command runs the binary against the cluster, and returns its output.
func (c *scaled) command(ctx context.Context, format string, args ...any) ([]byte, error) {
	line := fmt.Sprintf(format, args...)
	command := exec.CommandContext(ctx, c.plan.binary, append(strings.Fields(line), c.cluster.Flags()...)...)
	var stderr bytes.Buffer
	command.Stderr = &stderr

	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("%d stores: flotilla %s: %w: %s", c.size, line, err, &stderr)
	}
	return out, nil
}

func (c *scaled) run(ctx context.Context, duration time.Duration) (r scaleRun, _ error) {
	before, err := c.usage(ctx)
	if err != nil {
		return r, err
	}
	out, err := c.command(ctx, "bench %s --keys %d --inflight %d --duration %v -o json",
		c.workload.op, scaleKeys, c.plan.inFlight*c.size, duration)
	if err != nil {
		return r, err
	}
	if r, err = c.usage(ctx); err != nil {
		return r, err
	}

	var load struct{ Ops, Conflicts, Errors int64 }
	if err := json.Unmarshal(out, &load); err != nil {
		return r, fmt.Errorf("the output of flotilla bench: %w", err)
	}
	if load.Ops == 0 || load.Errors > 0 {
		return r, fmt.Errorf("%d stores: operations have failed, or none has ended: %s", c.size, out)
	}

	r.Ops, r.Conflicts = load.Ops, load.Conflicts
	r.Scheduler -= before.Scheduler
	r.Entries -= before.Entries
	r.Messages -= before.Messages
	for i := range r.Stores {
		r.Stores[i] -= before.Stores[i]
	}
	return r, nil
}

// usage returns what the cluster has used since its start, and its present placement.
func (c *scaled) usage(ctx context.Context) (r scaleRun, err error) {
	for _, store := range c.cluster.Stores {
		used, err := store.CPU()
		if err != nil {
			return r, err
		}
		status, err := store.StoreStatus(ctx)
		if err != nil {
			return r, err
		}

		r.Stores = append(r.Stores, used)
		r.Replicas = append(r.Replicas, len(status.Regions))
		r.Leaders = append(r.Leaders, leaders(status))
		r.Entries += status.Counters["proposed_entries"]
		r.Messages += status.Counters["messages"]
	}
	r.Scheduler, err = c.cluster.Scheduler.CPU()
	return r, err
}

func leaders(store process.StoreStatus) int {
	return len(filter(store.Regions, func(r process.Region) bool { return r.Leads }))
}

func (c *scaled) close() error {
	if c.cluster == nil {
		return nil
	}
	return c.cluster.Kill()
}
