package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// trial is a named load on a side. The load has no number of requests in flight yet.
type trial struct {
	name string
	entrant
}

// measureAgainst runs the same loads on the clusters of two binaries, and alternates between them.
func measureAgainst(ctx context.Context, p plan, engine string) (rows []row, err error) {
	p.env = []string{"FLOTILLA_SPLIT_QPS_THRESHOLD=0"} // both keep the same regions
	other := p
	other.binary, other.dir = p.against, filepath.Join(p.dir, "against")
	var trials [2][]trial
	for i, p := range []plan{p, other} {
		c := &clusters{plan: p, engine: engine}
		defer func() { err = errors.Join(err, c.close()) }()
		if p.ops[0] == "txn" {
			trials[i], err = txnTrials(ctx, c)
		} else {
			trials[i], err = rawTrials(ctx, c)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", p.binary, err)
		}
	}
	for i, ours := range trials[0] {
		if !strings.Contains(ours.name, p.only) {
			continue
		}
		theirs := trials[1][i]
		for _, n := range p.inFlight {
			ours.inFlight, theirs.inFlight = n, n
			r, err := compare(ctx, p.pairs, ours.entrant, theirs.entrant)
			if err != nil {
				return nil, fmt.Errorf("%s, %d in flight: %w", ours.name, n, err)
			}
			r.Engine, r.Op, r.Against = engine, ours.name, filepath.Base(p.against)
			fmt.Fprintln(os.Stderr, r)
			rows = append(rows, r)
		}
	}
	return rows, nil
}

func rawTrials(ctx context.Context, c *clusters) (trials []trial, err error) {
	raw, err := c.raw(ctx)
	for _, op := range c.plan.ops {
		trials = append(trials, trial{op, entrant{raw, c.plan.load(op, 0)}})
	}
	return trials, err
}

// txnTrials returns the reads first, while each key has one version.
func txnTrials(ctx context.Context, c *clusters) ([]trial, error) {
	p := c.plan
	fast, err := c.txn(ctx, p.regions)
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
	return []trial{
		{"point read", entrant{fast, p.load("get", 0)}},
		{"scan", entrant{fast, p.load("scan", 0)}},
		{"one round, 3 keys", entrant{fast, p.load("txn", 0)}},
		{"two phases, 3 keys", entrant{slow, p.load("txn", 0)}},
		{"one phase, insert", entrant{fast, p.load("insert", 0)}},
	}, nil
}
