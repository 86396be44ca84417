package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"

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
	if !isSet(flags, "duration") {
		p.duration = time.Second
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

// runProduction measures both APIs of the production cluster, and prints the complete rows.
func runProduction(ctx context.Context, of plan) (*report, error) {
	o := productionOverview{production: production{plan: of, engine: of.engines[0]}}
	err := o.with(ctx, 1, func() error { return o.measureAll(ctx) })
	if len(o.rows) == 0 {
		return nil, err
	}

	r := productionReport(of, o.rows)
	r.printProduction(os.Stdout)
	return &r, err
}

type productionOverview struct {
	production
	native transactions
	rows   []row
}

func (o *productionOverview) measureAll(ctx context.Context) (err error) {
	if o.native, err = o.nativeApp(ctx, "native"); err != nil {
		return err
	}

	if err := splitKeyspace(ctx, o.cluster.Cluster, o.native.client, "", o.keys, slices.Max(o.regions)); err != nil {
		return err
	}
	if err := o.load("put", 0).fillInBulk(ctx, o.native); err != nil {
		return fmt.Errorf("fill: %w", err)
	}
	if err := o.settle(ctx); err != nil {
		return err
	}

	for _, w := range o.workloads {
		for _, callers := range o.inFlight {
			if err := o.measureWorkload(ctx, w, callers); err != nil {
				return fmt.Errorf("%s, %s: %w", w.name, countCallers(callers), err)
			}
		}
	}

	put := slices.IndexFunc(o.workloads, func(w workload) bool { return w.id == "put" })
	if put < 0 {
		return nil
	}
	r, err := o.compareBackup(ctx, o.native, slices.Max(o.inFlight))
	if err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	o.add(nativeAPIName, o.workloads[put].name+", with the backup", r)
	return nil
}

// measureWorkload runs etcd between our two APIs, so that both are its neighbours.
func (o *productionOverview) measureWorkload(ctx context.Context, w workload, callers int) error {
	sides, apis := []side{o.native, o.theirs}, []string{nativeAPIName}
	l := o.warmLoad(w.op, callers)
	if w.etcdAPI {
		sides, apis = append(sides, o.ours), append(apis, etcdAPIName)
	} else {
		l.warmUp = o.warmUp() / 5 // no journal is folded
	}
	entrantOf := func(i int) entrant { return entrant{w.on(sides[i], o.plan, callers).side, l} }

	runs, err := measure.Rotate(o.pairs, len(sides), func(i int) (result, error) { return entrantOf(i).run(ctx) })
	if err != nil {
		return err
	}

	for i, api := range apis {
		r := o.add(api, w.name, row{InFlight: callers, Ours: runs[2*i], Against: "etcd", Theirs: runs[1]})
		if o.profiles != "" && api == nativeAPIName {
			if err := profile(ctx, entrantOf(0), profileDir(o.profiles, r)+"-production"); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o *productionOverview) add(api, name string, r row) row {
	r.API, r.Op, r.Engine, r.Regions = api, name, o.engine, 1
	if api == nativeAPIName {
		r.Regions = slices.Max(o.regions)
	}

	o.rows = append(o.rows, r)
	fmt.Fprintf(os.Stderr, "production, %s API: %v\n", api, r)
	return r
}
