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
	"time"

	"github.com/flotillakv/flotilla/tests/measure"
)

// maxRoundTrip stays well below the election timeouts of both systems.
const maxRoundTrip = 200 * time.Millisecond

// zoning is the plan of the subcommand zones.
type zoning struct {
	plan
	roundTrips []time.Duration
	spread     bool // also measure a cluster without a preferred zone
}

// A zoned is a side with a server in each of three zones.
type zoned interface {
	title() string
	served() side

	// delay sets the round trip between zones, and returns what a probe then measures.
	delay(ctx context.Context, roundTrip time.Duration) (probed, error)

	// checkLeaders fails unless all leaders are where the method says.
	checkLeaders(ctx context.Context) error

	close() error
}

// acrossZones is the subcommand that measures latencies with a delay between zones.
func acrossZones(ctx context.Context, args []string) (err error) {
	z, err := readZoning(args)
	if err != nil {
		return err
	}
	dir, remove, err := workDir(z.dir, "zones")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	z.dir = dir

	sides, err := z.start(ctx)
	defer func() { err = errors.Join(err, measure.Each(sides, zoned.close)) }()
	if err != nil {
		return err
	}

	z.printConditions(os.Stdout)
	var reports []zoneReport
	for _, roundTrip := range z.roundTrips {
		r, err := z.measure(ctx, sides, roundTrip)
		if err != nil {
			return fmt.Errorf("round trip of %v: %w", roundTrip, err)
		}
		r.print(os.Stdout)
		reports = append(reports, r)
	}
	printRequests(os.Stdout, z.workloads)
	if err := writeCSV(z.csv, z.chart(reports)); err != nil {
		return err
	}
	if z.output == "" {
		return nil
	}
	return writeJSON(z.output, reports)
}

func readZoning(args []string) (z zoning, err error) {
	z.keys, z.valueSize, z.regions = 10_000, 128, []int{0}
	possible := filter(workloads, func(w workload) bool { return w.data == txnData })

	flags := flag.NewFlagSet("zones", flag.ExitOnError)
	flags.StringVar(&z.binary, "flotilla", "bin/flotilla", "the binary to measure")
	flags.StringVar(&z.dir, "dir", "", "where the clusters keep their data; a temporary directory if empty")
	engines := flags.String("engines", "badger,pebble", "engines of the stores")
	rows := flags.String("rows", "get,latest,put,three,rmw", "loads: "+workloadIDs(possible))
	roundTrips := flags.String("round-trips", "2ms,30ms", "between two zones")
	inFlight := flags.String("inflight", "1,16", "numbers of callers")
	flags.IntVar(&z.regions[0], "regions", 256, "of our clusters")
	flags.IntVar(&z.pairs, "pairs", 3, "runs of each side for each load")
	flags.DurationVar(&z.duration, "duration", 500*time.Millisecond, "of each run")
	flags.BoolVar(&z.spread, "no-preference", true, "also measure the first engine without a preferred zone")
	flags.StringVar(&z.output, "o", "", "file for the result as JSON")
	flags.StringVar(&z.csv, "csv", "", csvUsage)
	_ = flags.Parse(args) // it exits

	if z.workloads, err = selectWorkloads(possible, *rows); err != nil {
		return z, err
	}
	if z.inFlight, err = numbers("inflight", *inFlight); err != nil {
		return z, err
	}
	for text := range strings.SplitSeq(*roundTrips, ",") {
		d, err := time.ParseDuration(text)
		if err != nil || d <= 0 || d > maxRoundTrip {
			return z, fmt.Errorf("-round-trips %q: want durations above 0 and up to %v", text, maxRoundTrip)
		}
		z.roundTrips = append(z.roundTrips, d)
	}
	if z.regions[0] < len(zoneNames) || z.regions[0] > z.keys {
		return z, fmt.Errorf("-regions %d: want %d to %d", z.regions[0], len(zoneNames), z.keys)
	}
	if z.pairs < 1 || z.duration <= 0 || flags.NArg() > 0 {
		return z, errors.New("want -pairs and -duration above 0, and no arguments")
	}

	z.engines = strings.Split(*engines, ",")
	z.binary, err = filepath.Abs(z.binary)
	return z, errors.Join(err, checkEngines(z.engines))
}

// start starts and fills the sides, with etcd as the first. They must be closed even after an error.
func (z zoning) start(ctx context.Context) ([]zoned, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()

	var ours []*zonedFlotilla
	for _, engine := range z.engines {
		ours = append(ours, &zonedFlotilla{plan: z.plan, engine: engine, preferred: true})
	}
	if z.spread {
		ours = append(ours, &zonedFlotilla{plan: z.plan, engine: z.engines[0]})
	}
	theirs := &zonedEtcd{}
	sides := []zoned{theirs}
	for _, f := range ours {
		sides = append(sides, f)
	}

	if err := measure.Each(ours, func(f *zonedFlotilla) error { return f.start(ctx) }); err != nil {
		return sides, err
	}
	return sides, theirs.start(ctx, z.plan)
}

func (z zoning) measure(ctx context.Context, sides []zoned, roundTrip time.Duration) (zoneReport, error) {
	r := zoneReport{RoundTrip: roundTrip}
	for _, s := range sides {
		p, err := s.delay(ctx, roundTrip)
		if err == nil {
			err = p.check(roundTrip)
		}
		if err != nil {
			return r, fmt.Errorf("%s: %w", s.title(), err)
		}
		r.Sides, r.Probes = append(r.Sides, s.title()), append(r.Probes, p)
	}

	for _, w := range z.workloads {
		for _, callers := range z.inFlight {
			fmt.Fprintf(os.Stderr, "%v: %s, %d in flight\n", roundTrip, w.name, callers)
			runs, err := measure.Rotate(z.pairs, len(sides), func(i int) (result, error) {
				run, err := z.run(ctx, sides[i], w.on(sides[i].served(), z.plan, callers), roundTrip)
				if err != nil {
					err = fmt.Errorf("%s: %s: %w", sides[i].title(), w.name, err)
				}
				return run, err
			})
			if err != nil {
				return r, err
			}
			r.Rows = append(r.Rows, zoneRow{Op: w.name, Callers: callers, Runs: runs})
		}
	}
	return r, nil
}

// run measures once, and verifies the conditions.
func (z zoning) run(ctx context.Context, s zoned, e entrant, roundTrip time.Duration) (result, error) {
	e.checks = 2 // each may take two round trips
	r, err := e.measure(ctx, e.side)
	if err != nil {
		return r, err
	}

	// A write needs a second zone. The histogram rounds down by up to 0.1 %.
	fastest := time.Duration(r.latency.Min()) * time.Microsecond
	if !slices.Contains([]string{"lone-get", "latest"}, e.op) && fastest < roundTrip*99/100 {
		return r, fmt.Errorf("a write took only %v, so some traffic between zones is not delayed", fastest)
	}
	return r, s.checkLeaders(ctx)
}
