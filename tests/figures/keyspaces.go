package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

// The goals of keyspaces and rights: the CPU of all processes for a request, against one without them.
const (
	apiV2Goal  = 1.05
	rightsGoal = 1.02

	costClients = 64
	costRun     = 1500 * time.Millisecond
)

// trial is one part of the measurement of keyspaces, with the clusters and clients that it has started.
type trial struct {
	binary, engine string
	pairs          int
	quota          int // of the neighbour, in requests a second on each store
	closers        []func() error
}

// measureKeyspaces runs the parts in a list. Each prints its table, and a missed goal stops none.
func measureKeyspaces(binary, engine, list string, pairs, quota int) (err error) {
	parts := map[string]func(*trial, context.Context) error{
		"raw":       func(t *trial, ctx context.Context) error { return t.versions(ctx, true) },
		"txn":       func(t *trial, ctx context.Context) error { return t.versions(ctx, false) },
		"rights":    (*trial).rights,
		"neighbour": (*trial).neighbour,
	}
	for name := range strings.SplitSeq(list, ",") {
		if parts[name] == nil {
			return fmt.Errorf("unknown part %q: choose from raw, txn, rights and neighbour", name)
		}
	}
	if pairs < 1 || quota < 1 {
		return errors.New("-pairs and -quota must be at least 1")
	}
	for name := range strings.SplitSeq(list, ",") {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute+time.Duration(pairs)*time.Minute)
		t := &trial{binary: binary, engine: engine, pairs: pairs, quota: quota}
		if failed := errors.Join(parts[name](t, ctx), t.close()); failed != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", name, failed))
		}
		cancel()
	}
	return err
}

// versions compares a keyspace with a cluster that has none.
func (t *trial) versions(ctx context.Context, raw bool) error {
	var sides [2]*application
	for i, name := range []string{"", "measured"} {
		c, err := t.start(ctx, false)
		if err != nil {
			return err
		}
		if sides[i], err = t.install(ctx, c, name, raw); err != nil {
			return err
		}
	}
	return t.compare(ctx, sides, [2]string{"V1", "V2"}, apiV2Goal, func(int) error { return nil })
}

// rights turns the rights of one cluster on and off. Raw requests are the cheapest, so the check
// has the largest share in them.
func (t *trial) rights(ctx context.Context) error {
	c, err := t.start(ctx, true)
	if err != nil {
		return err
	}
	a, err := t.install(ctx, c, "measured", true)
	if err != nil {
		return err
	}
	return t.compare(ctx, [2]*application{a, a}, [2]string{"rights off", "rights on"}, rightsGoal, func(side int) error {
		turn := accessadmin.New(c.Admin()).Disable
		if side == 1 {
			turn = accessadmin.New(c.Admin()).Enable
		}
		access, _, err := turn(ctx)
		if err == nil && (len(access.Unconfirmed) > 0 || access.Enabled != (side == 1)) {
			err = fmt.Errorf("the change of rights is not in force: %+v", access)
		}
		return err
	})
}

// compare loads two sides in turns, and prints their costs. Gets come first, while both sides hold
// the same rows.
func (t *trial) compare(ctx context.Context, sides [2]*application, names [2]string, goal float64, prepare func(side int) error) error {
	table := newTable(fmt.Sprintf("CPU of all processes, %d regions", applicationRegions), "goal", "ratio", names[0], names[1])
	missed, kind := false, "transactional "
	if sides[0].raw {
		kind = "raw "
	}
	for _, op := range []struct {
		name string
		call func(*application, context.Context, int) error
	}{{"get", (*application).get}, {"put", (*application).put}} {
		costs, err := measure.AlternateWarm(t.pairs, func(i int) (float64, error) {
			if err := prepare(i); err != nil {
				return 0, err
			}
			return requestCost(sides[i].cluster, func(client int) error { return op.call(sides[i], ctx, client) })
		})
		if err != nil {
			return err
		}

		ratio, a, b := measure.Ratio(costs[1], costs[0]), measure.SpreadOf(costs[0]), measure.SpreadOf(costs[1])
		table.AppendRow([]any{kind + op.name, goal, fmt.Sprintf("%.3f [%.3f, %.3f]", ratio.Median, ratio.Low, ratio.High), a.String() + " us", b.String() + " us"})
		missed = missed || ratio.Median > goal
	}
	table.Render()
	return missedGoal(missed)
}

// requestCost returns the microseconds of CPU that a cluster and this process take for a request.
func requestCost(c *process.Cluster, request func(client int) error) (float64, error) {
	before, err := allCPU(c)
	if err != nil {
		return 0, err
	}

	load := measure.Load{Workers: costClients, Duration: costRun}
	done, err := load.Run(func(client int, _ time.Time) error { return request(client) })
	if err != nil {
		return 0, err
	}

	after, err := allCPU(c)
	return float64((after - before).Microseconds()) / float64(done.Requests), err
}

// allCPU returns the time that a cluster and this process have used so far.
func allCPU(c *process.Cluster) (time.Duration, error) {
	cluster, clusterErr := c.CPU()
	own, ownErr := process.CPU(os.Getpid())
	return cluster + own, errors.Join(clusterErr, ownErr)
}
