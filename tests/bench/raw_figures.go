package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// figure is one row of a report: our load, and the load that it is compared with.
type figure struct {
	name    string
	regions int
	measure func(context.Context) (row, error)
}

// measureFigures measures the figures that the plan selects.
func measureFigures(ctx context.Context, p plan, engine string, figures []figure) (rows []row, err error) {
	for _, f := range figures {
		if !strings.Contains(f.name, p.only) {
			continue
		}
		r, err := f.measure(ctx)
		if err != nil {
			return nil, fmt.Errorf("%s, %d regions: %w", f.name, f.regions, err)
		}
		r.Engine, r.Op, r.Regions = engine, f.name, f.regions
		fmt.Fprintln(os.Stderr, r)
		if p.profiles != "" {
			if err := profile(ctx, r.measured, profileDir(p.profiles, r)); err != nil {
				return nil, fmt.Errorf("%s: profile: %w", r.title(), err)
			}
		}
		rows = append(rows, r)
	}
	return rows, nil
}

// measureRaw measures the figures of raw keys on one engine. Puts and gets have different
// numbers of keys, and therefore their own clusters.
func measureRaw(ctx context.Context, p plan, engine string) (rows []row, err error) {
	for _, op := range p.ops {
		c := &clusters{plan: p.of(op), engine: engine}
		figures, err := rawFigures(ctx, c, op)
		var more []row
		if err == nil {
			more, err = measureFigures(ctx, p, engine, figures)
		}
		if err = errors.Join(err, c.close()); err != nil {
			return nil, err
		}
		rows = append(rows, more...)
	}
	return rows, nil
}

// rawFigures starts etcd and a cluster for each number of regions. The cluster with the most
// regions gets every load, and the others only that with the most requests in flight.
func rawFigures(ctx context.Context, c *clusters, op string) (figures []figure, err error) {
	p := c.plan
	etcd, err := c.etcd(ctx)
	if err != nil {
		return nil, err
	}
	busy, most := slices.Max(p.inFlight), slices.Max(p.regions)
	var fewest side
	for _, regions := range slices.Sorted(slices.Values(p.regions)) {
		raw, err := c.raw(ctx, regions)
		if err != nil {
			return nil, err
		}
		add := func(name string, theirs side, l load, rest time.Duration) {
			figures = append(figures, figure{name, regions, func(ctx context.Context) (row, error) {
				select {
				case <-time.After(rest):
				case <-ctx.Done():
				}
				return p.compare(ctx, entrant{raw, l}, entrant{theirs, l})
			}})
		}
		if op == "get" {
			written := p.load(op, busy)
			written.afterWrites = true
			add("get after writes", etcd, written, 0)
			add("get after a rest", etcd, p.load(op, busy), p.rest)
		} else {
			add(op, etcd, p.load(op, busy), 0)
		}
		if fewest == nil {
			fewest = raw
		} else if regions == most && op == "put" {
			add(fmt.Sprint("put, against regions: ", slices.Min(p.regions)), fewest, p.load(op, busy), 0)
		}
		for _, n := range p.inFlight {
			if regions == most && n != busy {
				add(op, etcd, p.load(op, n), 0)
			}
		}
	}
	return figures, nil
}
