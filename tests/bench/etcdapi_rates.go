package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// etcdComparison is one run of the subcommand etcd.
type etcdComparison struct {
	etcdPlan
	sizes
	keyRegions int
	roundTrip  time.Duration
	longPairs  int

	outcomes []outcome
}

// sizes belong to the loads that do not use -keys.
type sizes struct {
	leases, watches, keyspaces     int
	queueItems, agedKeys, versions int
	objects, updates               int
	leakedClients, pageMiB         int
}

// etcdRates is the subcommand etcd. It sends the same requests to the production cluster and to etcd.
func etcdRates(ctx context.Context, args []string) error {
	c := &etcdComparison{longPairs: 1}
	c.env, c.engine, c.duration = []string{noLoadSplits}, "pebble", 1500*time.Millisecond

	var names []string
	for _, s := range scenarios {
		names = append(names, s.name)
	}
	choices := strings.Join(names, ", ")

	flags := c.flags("etcd", 128)
	c.addPairFlags(flags, choices)
	flags.Lookup("pairs").Usage += "; without this flag, the loads of leases, failures and idle keyspaces run once"
	flags.IntVar(&c.keys, "keys", 100_000, "distinct keys")
	flags.IntVar(&c.keyRegions, "regions", 1, "that hold the keys")
	flags.IntVar(&c.leases, "leases", 10_000, "that are renewed or revoked")
	flags.IntVar(&c.watches, "watches", 1000, "that are resumed")
	flags.IntVar(&c.keyspaces, "keyspaces", 200, "that are idle")
	flags.IntVar(&c.queueItems, "queue-items", 50_000, "that have passed through the queue")
	flags.IntVar(&c.agedKeys, "aged-keys", 10_000, "live keys of the aged loads")
	flags.IntVar(&c.versions, "versions", 20, "of each live key of the aged loads")
	flags.IntVar(&c.objects, "objects", 10_000, "that are listed")
	flags.IntVar(&c.updates, "updates", 8000, "in a run of large-updates, and before the gets at old revisions")
	flags.IntVar(&c.leakedClients, "leaked-clients", 16_000, "that a neighbour tries to open; one that freezes has an eighth")
	flags.IntVar(&c.pageMiB, "page", 512, "MiB of the page that is listed beside a neighbour")
	flags.DurationVar(&c.roundTrip, "round-trip", 4*time.Millisecond, "between hosts, in the distant loads")
	flags.DurationVar(&c.rest, "rest", 8*time.Second,
		"without requests, before first-write and idle-keyspaces, and half as long after large writes")

	return c.execute(flags, args, func() error {
		chosen := filter(scenarios, func(s scenario) bool { return c.selected.MatchString(s.name) })
		if c.pairs < 1 || c.keys < max(txnKeys, c.keyRegions) || len(chosen) == 0 {
			return fmt.Errorf("want a pair, a key for each region, and a -run among %s", choices)
		}
		if min(c.leases, c.watches, c.keyspaces) < 1 || min(c.roundTrip, c.rest) <= 0 {
			return errors.New("-leases, -watches, -keyspaces, -round-trip and -rest must be above 0")
		}
		if min(c.queueItems, c.versions, c.objects, c.updates) < 1 || c.agedKeys < shortScanRows {
			return fmt.Errorf("-queue-items, -versions, -objects and -updates must be above 0, and -aged-keys at least %d",
				shortScanRows)
		}
		if isSet(flags, "pairs") {
			c.longPairs = c.pairs
		}

		near := c.measureAll(ctx, 0, filter(chosen, func(s scenario) bool { return !s.distant && !s.crowded }))
		crowded := c.measureAll(ctx, 0, filter(chosen, func(s scenario) bool { return s.crowded }))
		far := c.measureAll(ctx, c.roundTrip, filter(chosen, func(s scenario) bool { return s.distant }))
		printOutcomes(os.Stdout, c.plan, c.outcomes)
		return errors.Join(near, crowded, far)
	})
}

// measureAll starts both sides for some scenarios. One that fails does not stop the others.
func (c *etcdComparison) measureAll(ctx context.Context, roundTrip time.Duration, chosen []scenario) error {
	if len(chosen) == 0 || ctx.Err() != nil {
		return nil
	}

	p := &production{plan: c.plan, engine: c.engine, roundTrip: roundTrip}
	return p.with(ctx, c.keyRegions, func() (failures error) {
		p.ours.compares, p.theirs.compares = true, true
		for i, s := range chosen {
			if i == 0 || s.oneEndpoint != chosen[i-1].oneEndpoint {
				if err := p.prepareFor(ctx, s); err != nil {
					return errors.Join(failures, err)
				}
			}

			if err := c.measureOne(ctx, p, s); err != nil {
				fmt.Fprintf(os.Stderr, "%s has failed: %v\n", s.name, err)
				failures = errors.Join(failures, fmt.Errorf("%s: %w", s.name, err))
			}
			if ctx.Err() != nil || p.cluster.Exited() != nil {
				break
			}
		}
		return failures
	})
}

// prepareFor connects to the endpoints of a scenario, and lets the sequencer move.
func (p *production) prepareFor(ctx context.Context, s scenario) (err error) {
	if s.oneEndpoint {
		err = p.useOneEndpoint(ctx)
	} else {
		err = p.useAllEndpoints()
	}
	if err != nil {
		return err
	}

	if err := p.settle(ctx); err != nil {
		return err
	}
	return p.printLeaders(ctx, os.Stderr)
}

func (c *etcdComparison) measureOne(ctx context.Context, p *production, s scenario) error {
	e := experiment{production: p, sizes: c.sizes, turns: c.pairs}
	if s.long {
		e.turns = c.longPairs
	}
	if c.profiles != "" {
		e.profileDir = filepath.Join(c.profiles, s.name)
	}

	// etcd's client waits for a server without a limit of its own.
	ctx, cancel := context.WithTimeout(ctx, time.Duration(e.turns+1)*(3*time.Minute+20*c.duration+2*c.rest))
	defer cancel()

	begin := time.Now()
	r, err := s.run(ctx, e)
	if err != nil {
		return err
	}
	if s.distant {
		if err := checkDelayed(r, p.roundTrip); err != nil {
			return err
		}
	}

	r.Op, r.Engine = s.name, c.engine
	o := outcome{r, s.readings}
	c.outcomes = append(c.outcomes, o)
	fmt.Fprintf(os.Stderr, "%v (%v)\n", o, time.Since(begin).Round(time.Second))
	return nil
}

// checkDelayed detects a side whose replication bypasses the proxies.
func checkDelayed(r row, roundTrip time.Duration) error {
	if fastest := min(median(r.Ours, p50), median(r.Theirs, p50)); fastest < roundTrip {
		return fmt.Errorf("writes took only %v, so they are not delayed by %v", fastest, roundTrip)
	}
	return nil
}
