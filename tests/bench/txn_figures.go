package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
)

// Where the keys begin that are scanned besides those of the plan.
const (
	firstOverwritten = 1_000_000
	firstCommitted   = 2_000_000
)

// txnFigure is one row of the figures of transactions.
type txnFigure struct {
	name    string
	measure func(context.Context) (row, error)
}

// txnSides are what the figures of transactions compare.
type txnSides struct {
	plan      plan
	raw, etcd side

	// One region and three, each with a client that may commit in one round and one that may not.
	one, oneSlow, three, threeSlow transactions
}

// figures returns the reads first, while each key of the plan has one version.
func (s *txnSides) figures() []txnFigure {
	const busy = 256
	p := s.plan
	against := func(ours side, op string, theirs side, theirOp string, inFlight int) func(context.Context) (row, error) {
		l := p.load(op, inFlight)
		l.perKey = theirOp != op
		return func(ctx context.Context) (row, error) {
			return compare(ctx, p.pairs, entrant{ours, l}, entrant{theirs, p.load(theirOp, inFlight)})
		}
	}
	return []txnFigure{
		{"point read", against(s.one, "get", s.raw, "get", busy)},
		{"scan, one version", s.scanOneVersion},
		{"scan, ten versions", func(ctx context.Context) (row, error) { return s.scanAfter(ctx, s.one, firstOverwritten, p.keys, 10) }},
		{"scan after 100,000 commits", func(ctx context.Context) (row, error) { return s.scanAfter(ctx, s.oneSlow, firstCommitted, 100_000, 1) }},
		{"latency, one phase", against(s.one, "put", s.raw, "put", 1)},
		{"latency, async commit in three regions", against(s.three, "txn", s.raw, "put", 1)},
		{"latency, two phases", against(s.oneSlow, "put", s.raw, "put", 1)},
		{"one phase, update", against(s.one, "put", s.raw, "put", busy)},
		{"two phases, a key of 3 in one region", against(s.oneSlow, "txn", s.raw, "put", busy)},
		{"two phases, a key of 3 in three regions", against(s.threeSlow, "txn", s.raw, "put", busy)},
		{"async commit, a key of 3 in three regions", against(s.three, "txn", s.raw, "put", busy)},
		{"one phase, 3 keys", against(s.one, "txn", s.etcd, "txn", busy)},
		{"one phase, insert", against(s.one, "insert", s.raw, "insert", busy)},
	}
}

// scans is how many scans are in flight.
const scans = 4

func (s *txnSides) scanOneVersion(ctx context.Context) (r row, err error) {
	t, l := s.one, s.plan.load("scan", scans)
	if t.scanAt, err = t.client.Now(ctx); err != nil {
		return r, err
	}
	return compare(ctx, s.plan.pairs, entrant{t, l}, entrant{s.raw, l})
}

// scanAfter writes some keys several times, one key a commit. It then compares scans of them
// with scans of keys that have one version.
func (s *txnSides) scanAfter(ctx context.Context, t transactions, first, keys, versions int) (r row, err error) {
	plain := s.plan.load("scan", scans)
	written := plain
	written.first, written.keys = first, keys
	for range versions {
		if err := written.fill(ctx, t); err != nil {
			return r, err
		}
	}
	if t.scanAt, err = t.client.Now(ctx); err != nil {
		return r, err
	}
	return compare(ctx, s.plan.pairs, entrant{t, written}, entrant{t, plain})
}

func (s *txnSides) start(ctx context.Context, c *clusters) (err error) {
	if s.raw, err = c.raw(ctx); err != nil {
		return err
	}
	if s.etcd, err = c.etcd(ctx); err != nil {
		return err
	}
	if s.one, err = c.txn(ctx, 1); err != nil {
		return err
	}
	if s.three, err = c.txn(ctx, txnKeys); err != nil {
		return err
	}
	if s.oneSlow, err = c.twoPhases(ctx, s.one); err != nil {
		return err
	}
	s.threeSlow, err = c.twoPhases(ctx, s.three)
	return err
}

// measureTransactions measures the figures of transactions on one engine.
func measureTransactions(ctx context.Context, p plan, engine string) (rows []row, err error) {
	p.regions = 1
	p.env = []string{"FLOTILLA_SPLIT_QPS_THRESHOLD=0"} // the regions stay as they are
	c, s := clusters{plan: p, engine: engine}, txnSides{plan: p}
	defer func() { err = errors.Join(err, c.close()) }()
	if err := s.start(ctx, &c); err != nil {
		return nil, err
	}
	for _, f := range s.figures() {
		if !strings.Contains(f.name, p.only) {
			continue
		}
		r, err := f.measure(ctx)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.name, err)
		}
		r.Engine, r.Op = engine, f.name
		fmt.Fprintln(os.Stderr, r)
		rows = append(rows, r)
	}
	return rows, nil
}
