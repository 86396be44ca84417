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

// maxStores is the number of stores for which a cluster of processes has ports.
const maxStores = 20

// scaling is the plan of the subcommand scale.
type scaling struct {
	binary, dir, output string
	engines             []string
	workloads           []workload
	stores              []int // ascending
	regions             int
	inFlight            int // for each store
	rounds              int
	duration            time.Duration
}

// scaleWorkloads have the arguments of `flotilla bench` as their op.
var scaleWorkloads = []workload{
	{id: "raw-put", name: "raw put", data: rawPutData, op: "raw --op put"},
	{id: "put", name: "put of one key", data: txnData, op: "txn --op put --keys-per-txn 1", optional: true},
	{id: "three", name: "three keys", data: txnData, op: "txn --op put --keys-per-txn 3"},
}

// scale is the subcommand that estimates how the capacity grows with the number of stores.
func scale(ctx context.Context, args []string) (err error) {
	s, err := readScaling(args)
	if err != nil {
		return err
	}
	dir, remove, err := workDir(s.dir, "scale")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	s.dir = dir

	rows, err := s.measure(ctx)
	if len(rows) == 0 {
		return err
	}
	s.print(os.Stdout, rows)
	if s.output != "" {
		err = errors.Join(err, writeJSON(s.output, rows))
	}
	return err
}

func readScaling(args []string) (s scaling, err error) {
	flags := flag.NewFlagSet("scale", flag.ExitOnError)
	flags.StringVar(&s.binary, "flotilla", "bin/flotilla", "the binary to measure, which also sends the load")
	flags.StringVar(&s.dir, "dir", "", "where the clusters keep their data; a temporary directory if empty")
	engines := flags.String("engines", "badger,pebble", "engines of the stores")
	rows := flags.String("rows", "raw-put,three", "loads: "+workloadIDs(scaleWorkloads))
	stores := flags.String("stores", "3,6,12", "sizes of the clusters; the smallest is the baseline")
	flags.IntVar(&s.regions, "regions", 100, "of each cluster")
	flags.IntVar(&s.inFlight, "inflight", 85, "operations in flight for each store")
	flags.IntVar(&s.rounds, "pairs", 3, "runs of each size for each load")
	flags.DurationVar(&s.duration, "duration", 5*time.Second, "of each run")
	flags.StringVar(&s.output, "o", "", "file for the result as JSON")
	_ = flags.Parse(args) // it exits

	if s.workloads, err = selectWorkloads(scaleWorkloads, *rows); err != nil {
		return s, err
	}
	if s.stores, err = numbers("stores", *stores); err != nil {
		return s, err
	}
	s.stores = slices.Compact(slices.Sorted(slices.Values(s.stores)))
	if s.stores[0] < 3 || slices.Max(s.stores) > min(maxStores, s.regions) {
		return s, fmt.Errorf("-stores %q: want 3 to %d, and no more than -regions", *stores, maxStores)
	}
	if s.inFlight < 1 || s.rounds < 1 || s.duration <= 0 || flags.NArg() > 0 {
		return s, errors.New("want -inflight, -pairs and -duration above 0, and no arguments")
	}

	s.engines = strings.Split(*engines, ",")
	s.binary, err = filepath.Abs(s.binary)
	return s, errors.Join(err, checkEngines(s.engines))
}

func (s scaling) measure(ctx context.Context) (rows []scaleRow, _ error) {
	for _, w := range s.workloads {
		for _, engine := range s.engines {
			runs, err := s.measureSizes(ctx, w, engine)
			if err != nil {
				return rows, fmt.Errorf("%s, %s: %w", w.name, engine, err)
			}

			for i, stores := range s.stores {
				r := scaleRow{Op: w.name, Engine: engine, Stores: stores, Runs: runs[i], baseline: runs[0]}
				fmt.Fprintf(os.Stderr, "%s, %s, %d stores: capacity x %v\n", w.name, engine, stores, r.capacity())
				rows = append(rows, r)
			}
		}
	}
	return rows, nil
}

// measureSizes starts a cluster of each size, and lets them take turns.
func (s scaling) measureSizes(ctx context.Context, w workload, engine string) (_ [][]scaleRun, err error) {
	var all []*scaled
	for _, stores := range s.stores {
		all = append(all, &scaled{plan: s, workload: w, size: stores})
	}
	defer func() { err = errors.Join(err, measure.Each(all, (*scaled).close)) }()
	if err := measure.Each(all, func(c *scaled) error { return c.start(ctx, engine) }); err != nil {
		return nil, err
	}

	for _, c := range all {
		if _, err := c.run(ctx, s.duration/2); err != nil {
			return nil, fmt.Errorf("warm up: %w", err)
		}
	}
	return measure.Rotate(s.rounds, len(all), func(i int) (scaleRun, error) { return all[i].run(ctx, s.duration) })
}
