package main

import (
	"context"
	"errors"
)

// Where the keys begin that are scanned besides those of the plan.
const (
	firstOverwritten = 1_000_000
	firstCommitted   = 2_000_000
)

// txnSides are what the figures of transactions compare.
type txnSides struct {
	plan      plan
	raw, etcd side

	// One region and three, each with a client that may commit in one round and one that may not.
	one, oneSlow, three, threeSlow transactions

	many map[int]transactions // by the plan's numbers of regions
}

// figures returns the reads first, while each key of the plan has one version.
func (s *txnSides) figures() []figure {
	const busy = 256
	p := s.plan
	against := func(ours side, op string, theirs side, theirOp string, inFlight int) func(context.Context) (row, error) {
		l := p.load(op, inFlight)
		l.perKey = theirOp != op
		return func(ctx context.Context) (row, error) {
			return p.compare(ctx, entrant{ours, l}, entrant{theirs, p.load(theirOp, inFlight)})
		}
	}
	figures := []figure{
		{"point read", 1, against(s.one, "get", s.raw, "get", busy)},
		{"scan, one version", 1, s.scanOneVersion},
		{"scan, ten versions", 1, func(ctx context.Context) (row, error) { return s.scanAfter(ctx, s.one, firstOverwritten, p.keys, 10) }},
		{"scan after 100,000 commits", 1, func(ctx context.Context) (row, error) { return s.scanAfter(ctx, s.oneSlow, firstCommitted, 100_000, 1) }},
		{"latency, one phase", 1, against(s.one, "put", s.raw, "put", 1)},
		{"latency, async commit in three regions", txnKeys, against(s.three, "txn", s.raw, "put", 1)},
		{"latency, two phases", 1, against(s.oneSlow, "put", s.raw, "put", 1)},
		{"one phase, update", 1, against(s.one, "put", s.raw, "put", busy)},
		{"two phases, a key of 3 in one region", 1, against(s.oneSlow, "txn", s.raw, "put", busy)},
		{"two phases, a key of 3 in three regions", txnKeys, against(s.threeSlow, "txn", s.raw, "put", busy)},
		{"async commit, a key of 3 in three regions", txnKeys, against(s.three, "txn", s.raw, "put", busy)},
		{"one phase, insert", 1, against(s.one, "insert", s.raw, "insert", busy)},
	}
	for _, regions := range p.regions {
		figures = append(figures,
			figure{"1 key, against etcd", regions, against(s.many[regions], "put", s.etcd, "put", busy)},
			figure{"3 keys, against etcd", regions, against(s.many[regions], "txn", s.etcd, "txn", busy)})
	}
	return figures
}

// scans is how many scans are in flight.
const scans = 4

func (s *txnSides) scanOneVersion(ctx context.Context) (r row, err error) {
	t, l := s.one, s.plan.load("scan", scans)
	if t.scanAt, err = t.client.Now(ctx); err != nil {
		return r, err
	}
	return s.plan.compare(ctx, entrant{t, l}, entrant{s.raw, l})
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
	return s.plan.compare(ctx, entrant{t, written}, entrant{t, plain})
}

func (s *txnSides) start(ctx context.Context, c *clusters) (err error) {
	if s.raw, err = c.raw(ctx, 1); err != nil {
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
	s.many = map[int]transactions{1: s.one, txnKeys: s.three}
	for _, regions := range s.plan.regions {
		if _, started := s.many[regions]; !started {
			if s.many[regions], err = c.txn(ctx, regions); err != nil {
				return err
			}
		}
	}
	if s.oneSlow, err = c.twoPhases(ctx, s.one); err != nil {
		return err
	}
	s.threeSlow, err = c.twoPhases(ctx, s.three)
	return err
}

// measureTransactions measures the figures of transactions on one engine.
func measureTransactions(ctx context.Context, p plan, engine string) (rows []row, err error) {
	c, s := clusters{plan: p, engine: engine}, txnSides{plan: p}
	defer func() { err = errors.Join(err, c.close()) }()
	if err := s.start(ctx, &c); err != nil {
		return nil, err
	}
	return measureFigures(ctx, p, engine, s.figures())
}
