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
	clients    int
	onlyMain   bool
	ceiling    bool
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
	flags.Lookup("pairs").Usage += "; without this flag, the loads of leases, failures and idleness run once"
	flags.BoolVar(&c.onlyMain, "main", false, "only the main loads: gets, puts, updates, watches and distant hosts")
	flags.BoolVar(&c.separateRoles, "separate-roles", false, separateRolesUsage)
	flags.BoolVar(&c.ceiling, "ceiling", true, "also measure an empty gRPC server")
	flags.IntVar(&c.clients, "clients", bestClients, "among which the callers are divided; each has its own connections")
	flags.IntVar(&c.keys, "keys", 100_000, "distinct keys")
	flags.IntVar(&c.keyRegions, "regions", 1, "that hold the keys")
	flags.IntVar(&c.leases, "leases", 10_000, "that are renewed or revoked")
	flags.IntVar(&c.watches, "watches", 1000, "that a client opens or resumes")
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
		"without requests, before idle, first-write and idle-keyspaces, and half as long after large-updates")

	return c.execute(flags, args, func() error {
		chosen := filter(scenarios, func(s scenario) bool { return c.selected.MatchString(s.name) && (s.main || !c.onlyMain) })
		if c.pairs < 1 || c.keys < max(txnKeys, c.keyRegions) || len(chosen) == 0 {
			return fmt.Errorf("want a pair, a key for each region, and a -run among %s", choices)
		}
		if min(c.clients, c.leases, c.watches, c.keyspaces) < 1 || min(c.roundTrip, c.rest) <= 0 {
			return errors.New("-clients, -leases, -watches, -keyspaces, -round-trip and -rest must be above 0")
		}
		if min(c.queueItems, c.versions, c.objects, c.updates) < 1 || c.agedKeys < shortScanRows {
			return fmt.Errorf("-queue-items, -versions, -objects and -updates must be above 0, and -aged-keys at least %d",
				shortScanRows)
		}
		if isSet(flags, "pairs") {
			c.longPairs = c.pairs
		}

		var failures error
		for _, together := range groupBy(chosen, func(s scenario) string { return fmt.Sprint(s.distant, s.crowded, s.run == nil) }) {
			if together[0].run != nil {
				failures = errors.Join(failures, c.compare(ctx, together))
			} else {
				failures = errors.Join(failures, c.measureOurs(ctx, together))
			}
		}
		printOutcomes(os.Stdout, c.plan, c.outcomes)
		return failures
	})
}

// distantKeys limits the keys of the distant loads, whose time does not depend on that number.
const distantKeys = 10_000

// turn starts a side for some scenarios that can share it. One that fails does not stop the others.
func (c *etcdComparison) turn(
	ctx context.Context, who contender, chosen []scenario, run func(context.Context, scenario, experiment) error,
) error {
	if len(chosen) == 0 || ctx.Err() != nil {
		return ctx.Err()
	}
	settings := production{plan: c.plan, engine: c.engine, keyRegions: c.keyRegions, clients: c.clients}
	if chosen[0].distant {
		settings.roundTrip, settings.keys = c.roundTrip, min(c.keys, max(distantKeys, c.keyRegions))
	}

	if who == emptyServer {
		settings.duration /= 3 // nothing in it varies over seconds, as folds and syncs do
	}

	return settings.turn(ctx, who, func(p *production) (failures error) {
		p.api.compares = true
		for _, s := range chosen {
			if err := c.runOne(ctx, p, s, run); err != nil {
				err = fmt.Errorf("%s: %s: %w", p.side.name(), s.name, err)
				fmt.Fprintln(os.Stderr, err)
				failures = errors.Join(failures, err)
			}
			if ctx.Err() != nil || p.cluster != nil && p.cluster.Exited() != nil {
				break
			}
		}
		return failures
	})
}

// runOne runs a scenario as soon as the side has settled.
func (c *etcdComparison) runOne(
	ctx context.Context, p *production, s scenario, run func(context.Context, scenario, experiment) error,
) error {
	e := experiment{production: p, sizes: c.sizes, turns: c.pairsOf(s)}
	if c.profiles != "" {
		e.profileDir = filepath.Join(c.profiles, s.name)
	}

	// etcd's client waits for a server without a limit of its own.
	ctx, cancel := context.WithTimeout(ctx, time.Duration(e.turns+1)*(3*time.Minute+20*c.duration+2*c.rest))
	defer cancel()

	if err := p.connect(ctx, s.through); err != nil {
		return err
	}
	if err := p.settle(ctx, quietSample); err != nil {
		return err
	}
	return run(ctx, s, e)
}

func (c *etcdComparison) pairsOf(s scenario) int {
	if s.long {
		return c.longPairs
	}
	return c.pairs
}

// measureOurs runs scenarios that have no other side.
func (c *etcdComparison) measureOurs(ctx context.Context, chosen []scenario) error {
	return c.turn(ctx, ourCluster, chosen, func(ctx context.Context, s scenario, e experiment) error {
		r, err := s.ours(ctx, e)
		if err == nil {
			c.add(s, r)
		}
		return err
	})
}

// compare lets the sides take turns. It reports the scenarios of which no run has failed.
func (c *etcdComparison) compare(ctx context.Context, chosen []scenario) (failures error) {
	var runs [emptyServer + 1]map[string][]result // by scenario
	for who := range runs {
		runs[who] = map[string][]result{}
	}

	for round := range c.pairs {
		for who := range emptyServer + 1 {
			due := filter(chosen, func(s scenario) bool {
				return round < c.pairsOf(s) && (who != emptyServer || s.ceiling && c.ceiling)
			})
			failures = errors.Join(failures, c.turn(ctx, who, due, func(ctx context.Context, s scenario, e experiment) error {
				r, err := runInTurn(ctx, s, e, e.profileDir != "" && who == ourCluster && round == e.turns-1)
				if err == nil {
					runs[who][s.name] = append(runs[who][s.name], r)
				}
				return err
			}))
		}
	}

	for _, s := range chosen {
		r := row{Ours: runs[ourCluster][s.name], Against: "etcd", Theirs: runs[etcdCluster][s.name]}
		if len(runs[emptyServer][s.name]) == c.pairsOf(s) {
			r.Ceiling = runs[emptyServer][s.name]
		}
		if min(len(r.Ours), len(r.Theirs)) == c.pairsOf(s) {
			c.add(s, r)
		}
	}
	return failures
}

// runInTurn returns the result of one run. The profiles come from one more.
func runInTurn(ctx context.Context, s scenario, e experiment, profiled bool) (result, error) {
	t := target{experiment: e, side: e.side}
	r, err := s.run(ctx, t)
	if err != nil {
		return r, err
	}
	if s.distant && r.P50 < e.roundTrip { // the side's replication bypasses the proxies
		return r, fmt.Errorf("writes took only %v, so they are not delayed by %v", r.P50, e.roundTrip)
	}
	fmt.Fprintf(os.Stderr, "%s %s, %v\n", time.Now().Format(time.TimeOnly), e.side.name(), outcome{row{Op: s.name, Ours: []result{r}}, s.readings})

	if t.profiled = profiled; profiled {
		_, err = s.run(ctx, t)
	}
	return r, err
}

func (c *etcdComparison) add(s scenario, r row) {
	r.Op, r.Engine = s.name, c.engine
	o := outcome{r, s.readings}
	c.outcomes = append(c.outcomes, o)
	fmt.Fprintln(os.Stderr, o)
}
