package main

import (
	"cmp"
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

// overview measures the main workloads in turns with etcd, another binary, or both.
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
	fmt.Print("\nThe engines, with one scheduler and without TLS, in turns with etcd's leader or another binary.\n")
	r.printOverview(os.Stdout)
	printRequests(os.Stdout, p.workloads)
	if p.chart != "" && err == nil {
		err = os.WriteFile(p.chart, plot.Bars(r.enginesChart()), 0o644)
	}
	return err
}

// A lineup says what to start for a turn of the part engines. Without an engine it is etcd.
type lineup struct {
	binary, engine string
	regions        int
	other          bool // the binary is that of -against
}

// measureData measures the workloads of one kind of data on all engines.
func (o *overview) measureData(ctx context.Context, p plan, data string) error {
	var sides []lineup
	for _, engine := range p.engines {
		for _, regions := range p.regions {
			sides = append(sides, lineup{p.binary, engine, regions, false})
			if p.against != "" {
				sides = append(sides, lineup{p.against, engine, regions, true})
			}
		}
	}
	if p.withEtcd {
		sides = slices.Insert(sides, (len(sides)+1)/2, lineup{}) // as near to all others as it can be
	}

	turnsLeft := p.pairs * len(sides)
	turns, err := measure.Rotate(p.pairs, len(sides), func(i int) (results []result, err error) {
		own := p
		if turnsLeft--; turnsLeft >= len(sides) || sides[i].other {
			own.profiles = ""
		}
		err = inNewDir(p.dir, func(dir string) (err error) {
			own.binary, own.dir = sides[i].binary, dir
			results, err = o.turn(ctx, own, data, sides[i])
			return err
		})
		return results, err
	})
	if err != nil {
		return err
	}

	for i, s := range sides {
		if s.engine == "" || s.other {
			continue
		}
		for load, r := range s.rows(p) {
			r.Ours = runsOfLoad(turns[i], load)
			if at := slices.Index(sides, lineup{}); at >= 0 {
				r.Against, r.Theirs = "etcd", runsOfLoad(turns[at], load)
				r.Connections = o.connections[p.workloads[load/len(p.inFlight)].on(nil, p, r.InFlight).load]
				o.rows = append(o.rows, r)
			}
			if at := slices.Index(sides, lineup{p.against, s.engine, s.regions, true}); at >= 0 {
				r.Against, r.Theirs, r.Connections = filepath.Base(p.against), runsOfLoad(turns[at], load), 1
				o.rows = append(o.rows, r)
			}
		}
	}
	return nil
}

// rows returns a row without runs for each load, in the order of a turn.
func (l lineup) rows(p plan) (rows []row) {
	for _, w := range p.workloads {
		for _, inFlight := range p.inFlight {
			rows = append(rows, row{Engine: l.engine, Regions: l.regions, Op: w.name, InFlight: inFlight})
		}
	}
	return rows
}

// turn starts and fills a side, runs each load once, and ends the side.
func (o *overview) turn(ctx context.Context, p plan, data string, l lineup) (results []result, err error) {
	started := clusters{plan: p, engine: l.engine}
	defer func() { err = errors.Join(err, started.close()) }()

	var s side
	switch {
	case l.engine == "":
		s, err = started.etcd(ctx)
	case data == txnData:
		s, err = started.txn(ctx, l.regions)
	default:
		s, err = started.raw(ctx, l.regions)
	}
	if err != nil {
		return nil, err
	}

	for load, r := range l.rows(p) {
		e := p.workloads[load/len(p.inFlight)].on(s, p, r.InFlight)
		if err := o.tune(ctx, e); err != nil {
			return nil, fmt.Errorf("%s: tune: %w", s.name(), err)
		}
		result, err := e.runWhenQuiet(ctx)
		if err == nil && p.profiles != "" {
			err = profile(ctx, e, profileDir(p.profiles, r))
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", r.Op, err)
		}
		results = append(results, result)
		fmt.Fprintf(os.Stderr, "engines, %s: %s, %d in flight: %.0f/s\n", cmp.Or(l.engine, "etcd"), r.Op, r.InFlight, result.Rate)
	}
	return results, nil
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
