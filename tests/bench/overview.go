package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/tests/bench/internal/plot"
	"github.com/flotillakv/flotilla/tests/measure"
)

// selectOverview chooses the workloads, and checks the flags that only the overview has.
func (p *plan) selectOverview(rows string) error {
	selected, err := selectWorkloads(workloads, rows)
	if err != nil {
		return err
	}
	p.workloads = filter(selected, func(w workload) bool { return strings.Contains(w.name, p.only) })

	switch {
	case len(p.workloads) == 0:
		return fmt.Errorf("-only %q matches no row of the overview: -ops put,get and -ops txn have more", p.only)
	case !p.withEtcd && p.against == "":
		return errors.New("-etcd=false leaves nothing to compare with: add -against")
	case p.chart != "" && (!p.withEtcd || len(p.regions) > 1 || len(p.inFlight) > 1):
		return errors.New("-chart needs etcd, and one number each for -regions and -inflight")
	}
	return checkEngines(p.engines)
}

// The parts of the overview.
const (
	productionPart = "production"
	enginesPart    = "engines"
)

// selectParts parses the flag -parts, after the workloads have been chosen.
func (p *plan) selectParts(list string) error {
	possible := p.against == "" && slices.ContainsFunc(p.workloads, workload.transactional)
	switch {
	case list != "":
		p.parts = strings.Split(list, ",")
	case possible:
		p.parts = []string{productionPart, enginesPart}
	default:
		p.parts = []string{enginesPart}
	}

	for _, part := range p.parts {
		if part != productionPart && part != enginesPart {
			return fmt.Errorf("-parts %q: want production, engines or both, with a comma", list)
		}
		if part == productionPart && !possible {
			return errors.New("the part production has no raw keys and no -against: use -parts engines")
		}
	}
	if p.chart != "" && !slices.Contains(p.parts, enginesPart) {
		return errors.New("-chart draws the part engines: add it to -parts")
	}
	if p.csv != "" && !slices.Contains(p.parts, productionPart) {
		return errors.New("-csv saves the part production: add it to -parts")
	}
	return nil
}

var engineNames = map[string]string{"badger": "Badger", "pebble": "pebble"}

func checkEngines(engines []string) error {
	seen := map[string]bool{}
	for _, engine := range engines {
		if engineNames[engine] == "" || seen[engine] {
			return fmt.Errorf("-engines %q: want badger, pebble or both", strings.Join(engines, ","))
		}
		seen[engine] = true
	}
	return nil
}

// overview measures the main workloads beside etcd, another binary, or both.
type overview struct {
	rows        []row        // one for each side that ours is compared with
	connections map[load]int // etcd's best
}

// runOverview also prints the rows that were complete before a failure.
func runOverview(ctx context.Context, p plan, r report) (err error) {
	if slices.Contains(p.parts, productionPart) {
		r.Production, err = runProduction(ctx, p.ofProduction(flag.CommandLine))
		if err == nil {
			err = writeCSV(p.csv, r.Production.throughputChart())
		}
	}
	if err == nil && slices.Contains(p.parts, enginesPart) {
		err = runEngines(ctx, p, &r)
	}

	if p.output != "" && (r.Production != nil || len(r.Rows) > 0) {
		err = errors.Join(err, writeJSON(p.output, r))
	}
	return err
}

// runEngines measures each engine without TLS and with one scheduler, and adds the rows to r.
func runEngines(ctx context.Context, p plan, r *report) (err error) {
	o := overview{connections: map[load]int{}}
	for _, data := range []string{txnData, rawPutData, rawGetData} {
		part := p.of(data)
		part.workloads = filter(p.workloads, func(w workload) bool { return w.data == data })
		if err == nil && len(part.workloads) > 0 {
			err = o.measureData(ctx, part, data)
		}
	}
	if len(o.rows) == 0 {
		return err
	}

	r.Rows = o.rows
	fmt.Print("\nThe engines, with one scheduler and without TLS, beside etcd's leader or another binary.\n")
	r.printOverview(os.Stdout)
	printRequests(os.Stdout, p.workloads)
	if p.chart != "" && err == nil {
		err = os.WriteFile(p.chart, plot.Bars(r.enginesChart()), 0o644)
	}
	return err
}

// measureData measures the workloads of one kind of data on all engines.
//
// etcd slows down as its history grows, so each engine gets a new one. Only that of the raw gets
// is kept, because it takes long to fill, and their runs add little to it.
func (o *overview) measureData(ctx context.Context, p plan, data string) (err error) {
	theirs := clusters{plan: p}
	defer func() { err = errors.Join(err, theirs.close()) }()

	for _, engine := range p.engines {
		if p.withEtcd && (theirs.started == nil || data != rawGetData) {
			if err := theirs.close(); err != nil {
				return err
			}
			theirs.engine = engine
			if _, err := theirs.etcd(ctx); err != nil {
				return err
			}
		}

		for _, regions := range p.regions {
			if err := o.measureClusters(ctx, p, data, row{Engine: engine, Regions: regions}, theirs.started); err != nil {
				return err
			}
		}
	}
	return nil
}

// measureClusters starts a cluster of each binary, with the engine and the regions of r, and
// measures them beside the other sides.
func (o *overview) measureClusters(ctx context.Context, p plan, data string, r row, others []side) (err error) {
	binaries := []*clusters{{plan: p, engine: r.Engine}}
	if p.against != "" {
		binaries = append(binaries, &clusters{plan: p.ofOtherBinary(), engine: r.Engine})
	}
	defer func() { err = errors.Join(err, measure.Each(binaries, (*clusters).close)) }()

	// A store's speed depends on the time since it was filled, so all are filled at once.
	err = measure.Each(binaries, func(c *clusters) (err error) {
		if data == txnData {
			_, err = c.txn(ctx, r.Regions)
		} else {
			_, err = c.raw(ctx, r.Regions)
		}
		return err
	})
	if err != nil {
		return err
	}

	// The order is ours, etcd, the other binary, etcd. Both binaries then follow etcd, and neither
	// shares its turn with the compactions of the other.
	var sides []side
	for _, c := range binaries {
		sides = append(sides, c.started...)
		sides = append(sides, others...)
	}

	for _, w := range p.workloads {
		for _, inFlight := range p.inFlight {
			r.Op, r.InFlight = w.name, inFlight
			if err := o.measureRow(ctx, p, w, r, sides); err != nil {
				return fmt.Errorf("%s: %w", r.title(), err)
			}
		}
	}
	return nil
}

// measureRow lets the sides take turns, and compares the first with the others.
func (o *overview) measureRow(ctx context.Context, p plan, w workload, r row, sides []side) error {
	entrants := make([]entrant, len(sides))
	for i, s := range sides {
		entrants[i] = w.on(s, p, r.InFlight)
		if err := o.tune(ctx, entrants[i]); err != nil {
			return fmt.Errorf("%s: tune: %w", s.name(), err)
		}
	}

	runs, err := measure.Rotate(p.pairs, len(sides), func(i int) (result, error) { return entrants[i].run(ctx) })
	if err != nil {
		return err
	}

	r.Ours = runs[0]
	add := func(name string, i int) {
		r.Against, r.Connections, r.Theirs = name, sides[i].connections(), runs[i]
		o.rows = append(o.rows, r)
		fmt.Fprintln(os.Stderr, r)
	}
	if p.withEtcd {
		add("etcd", 1)
	}
	if p.against != "" {
		add(filepath.Base(p.against), len(sides)/2)
	}

	if p.profiles == "" {
		return nil
	}
	return profile(ctx, entrants[0], profileDir(p.profiles, r))
}

// tune searches for etcd's best number of connections only once for each load.
func (o *overview) tune(ctx context.Context, e entrant) error {
	theirs, ok := e.side.(*etcd)
	if !ok {
		return nil
	}
	if best, known := o.connections[e.load]; known {
		return theirs.connect(best)
	}

	err := theirs.tune(ctx, e.load)
	o.connections[e.load] = theirs.connections()
	return err
}
