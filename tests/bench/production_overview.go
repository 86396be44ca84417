package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"

	"github.com/flotillakv/flotilla/tests/measure"
)

// The APIs of the production cluster, as its table names them.
const (
	nativeAPIName = "Flotilla's"
	etcdAPIName   = "etcd's"
)

// ofProduction returns the plan of the overview's first part, which has its own defaults.
func (p plan) ofProduction(flags *flag.FlagSet) plan {
	if !isSet(flags, "inflight") {
		p.inFlight = []int{1, 16, 256}
	}
	if slices.Contains(p.engines, "pebble") {
		p.engines = []string{"pebble"}
	}

	p.workloads = filter(p.workloads, workload.transactional)
	if !isSet(flags, "rows") && p.only == "" {
		p.workloads = filter(p.workloads, func(w workload) bool { return w.id != "latest" })
	}
	return p
}

// runProduction measures both APIs of the production cluster, and prints the rows.
func runProduction(ctx context.Context, of plan) (*report, error) {
	o := productionOverview{settings: production{plan: of, engine: of.engines[0], keyRegions: 1, clients: bestClients}}
	turns, err := measure.Alternate(of.pairs, func(i int) (results []result, err error) {
		err = o.settings.turn(ctx, contender(i), func(p *production) (err error) {
			if p.ours != nil {
				results, err = o.measureOurs(ctx, p)
			} else {
				results, err = p.measureWorkloads(ctx, p.side, p.workloads, "")
			}
			return err
		})
		return results, err
	})
	if err != nil {
		return nil, err
	}

	r := productionReport(of, o.rows(turns[ourCluster], turns[etcdCluster]))
	r.printProduction(os.Stdout)
	return &r, nil
}

type productionOverview struct {
	settings production
	turns    int   // that our side has had
	backup   []row // empty without the workload put
}

func hasEtcdAPI(w workload) bool { return w.etcdAPI }

// measureOurs returns the results of the native API, and then those of etcd's API.
func (o *productionOverview) measureOurs(ctx context.Context, p *production) ([]result, error) {
	o.turns++
	last, profiles := o.turns == p.pairs, ""
	if last {
		profiles = p.profiles
	}

	native, err := p.fillNative(ctx)
	if err != nil {
		return nil, err
	}
	results, err := p.measureWorkloads(ctx, native, p.workloads, profiles)
	if err != nil {
		return nil, err
	}
	more, err := p.measureWorkloads(ctx, p.ours, filter(p.workloads, hasEtcdAPI), "")
	if err != nil {
		return nil, err
	}

	if put := slices.IndexFunc(p.workloads, func(w workload) bool { return w.id == "put" }); last && put >= 0 {
		r, err := p.compareBackup(ctx, native, slices.Max(p.inFlight))
		if err != nil {
			return nil, fmt.Errorf("backup: %w", err)
		}
		o.backup = append(o.backup, p.named(nativeAPIName, p.workloads[put].name+", with the backup", r))
	}
	return append(results, more...), nil
}

func (p *production) fillNative(ctx context.Context) (transactions, error) {
	native, err := p.nativeApp(ctx, "native")
	if err != nil {
		return native, err
	}
	if err := splitKeyspace(ctx, p.cluster.Cluster, native.client, "", p.keys, slices.Max(p.regions)); err != nil {
		return native, err
	}
	if err := p.load("put", 0).fillInBulk(ctx, native); err != nil {
		return native, fmt.Errorf("fill: %w", err)
	}
	return native, p.settle(ctx, quietAfterFill)
}

// measureWorkloads runs each workload once with each number of callers. profiles may be empty.
func (p *production) measureWorkloads(ctx context.Context, s side, all []workload, profiles string) (results []result, _ error) {
	for _, w := range all {
		for _, callers := range p.inFlight {
			e := entrant{w.on(s, p.plan, callers).side, p.warmLoad(w.op, callers)}
			if !w.etcdAPI {
				e.warmUp = p.warmUp() / 5 // no journal is folded
			}

			r, err := e.runWhenQuiet(ctx)
			if err == nil && profiles != "" {
				err = profile(ctx, e, profileDir(profiles, p.named(nativeAPIName, w.name, row{InFlight: callers}))+"-production")
			}
			if err != nil {
				return nil, fmt.Errorf("%s, %s: %w", w.name, countCallers(callers), err)
			}
			results = append(results, r)
			fmt.Fprintf(os.Stderr, "production, %s: %s, %s: %.0f/s\n", s.name(), w.name, countCallers(callers), r.Rate)
		}
	}
	return results, nil
}

// rows compares both of our APIs with the same runs of etcd.
func (o *productionOverview) rows(ours, theirs [][]result) (rows []row) {
	p := &o.settings
	load, etcdAPILoad := 0, len(p.workloads)*len(p.inFlight)
	for _, w := range p.workloads {
		for _, callers := range p.inFlight {
			r := row{InFlight: callers, Ours: runsOfLoad(ours, load), Against: "etcd", Theirs: runsOfLoad(theirs, load)}
			rows = append(rows, p.named(nativeAPIName, w.name, r))
			load++

			if w.etcdAPI {
				r.Ours = runsOfLoad(ours, etcdAPILoad)
				rows = append(rows, p.named(etcdAPIName, w.name, r))
				etcdAPILoad++
			}
		}
	}
	return append(rows, o.backup...)
}

func (p *production) named(api, name string, r row) row {
	r.API, r.Op, r.Engine, r.Regions = api, name, p.engine, p.keyRegions
	if api == nativeAPIName {
		r.Regions = slices.Max(p.regions)
	}
	return r
}
