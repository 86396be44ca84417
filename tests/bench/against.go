package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/flotillakv/flotilla/tests/measure"
)

// trial is a named load on a side. The load has no number of requests in flight yet.
type trial struct {
	name string
	entrant
}

// measureAgainst runs the same loads on the clusters of two binaries, and alternates between them.
func measureAgainst(ctx context.Context, p plan, engine string) (rows []row, err error) {
	for _, op := range p.ops {
		for _, regions := range p.regions {
			more, err := measureBoth(ctx, p.of(op), engine, op, regions)
			if err != nil {
				return nil, err
			}
			rows = append(rows, more...)
		}
	}
	return rows, nil
}

// ofOtherBinary returns the plan of the clusters of -against.
func (p plan) ofOtherBinary() plan {
	p.binary, p.dir = p.against, filepath.Join(p.dir, "against")
	return p
}

func measureBoth(ctx context.Context, p plan, engine, op string, regions int) (rows []row, err error) {
	both := [2]*clusters{{plan: p, engine: engine}, {plan: p.ofOtherBinary(), engine: engine}}
	defer func() { err = errors.Join(err, both[0].close(), both[1].close()) }()

	trials, err := prepareBoth(ctx, both, op, regions)
	if err != nil {
		return nil, err
	}

	var figures []figure
	for i, ours := range trials[0] {
		for _, n := range p.inFlight {
			ours, theirs := ours, trials[1][i]
			ours.inFlight, theirs.inFlight = n, n
			figures = append(figures, figure{ours.name, regions, func(ctx context.Context) (row, error) {
				r, err := p.compare(ctx, ours.entrant, theirs.entrant)
				r.Against = filepath.Base(p.against)
				return r, err
			}})
		}
	}
	return measureFigures(ctx, p, engine, figures)
}

// prepareBoth starts and fills the two clusters, and returns the trials of each.
//
// A store's speed depends on the time since it was filled, so both are filled at once. They then
// rest, or the side that runs first would share the machine with the compactions of both.
func prepareBoth(ctx context.Context, both [2]*clusters, op string, regions int) (trials [2][]trial, _ error) {
	err := measure.Each([]int{0, 1}, func(i int) (err error) {
		if op == "txn" {
			trials[i], err = txnTrials(ctx, both[i], regions)
		} else {
			trials[i], err = rawTrials(ctx, both[i], op, regions)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", both[i].plan.binary, err)
		}
		return nil
	})
	if err != nil {
		return trials, err
	}

	select {
	case <-time.After(both[0].plan.rest):
	case <-ctx.Done():
	}
	return trials, ctx.Err()
}

func rawTrials(ctx context.Context, c *clusters, op string, regions int) ([]trial, error) {
	raw, err := c.raw(ctx, regions)
	l := c.plan.load(op, 0)
	l.afterWrites = op == "get"
	return []trial{{op, entrant{raw, l}}}, err
}

// txnTrials returns the reads first, while each key has one version.
func txnTrials(ctx context.Context, c *clusters, regions int) ([]trial, error) {
	p := c.plan
	fast, err := c.txn(ctx, regions)
	if err != nil {
		return nil, err
	}
	if fast.scanAt, err = fast.client.Now(ctx); err != nil {
		return nil, err
	}
	slow, err := c.twoPhases(ctx, fast)
	if err != nil {
		return nil, err
	}
	scan := p.load("scan", 0)
	scan.keys /= regions // a request reads only one region
	return []trial{
		{"point read", entrant{fast, p.load("get", 0)}},
		{"scan", entrant{fast, scan}},
		{"one round, 3 keys", entrant{fast, p.load("txn", 0)}},
		{"two phases, 3 keys", entrant{slow, p.load("txn", 0)}},
		{"one phase, insert", entrant{fast, p.load("insert", 0)}},
	}, nil
}
