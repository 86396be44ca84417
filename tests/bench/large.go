package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/tests/process"
)

// growth says how one store is filled, and at which sizes it is looked at.
type growth struct {
	binary    string
	dir       string
	engines   []string
	sizes     []quantity.Size
	valueSize int
	most      quantity.Size // for a scan to read
	output    string
	progress  io.Writer
}

// task is what a store of one size was given to do.
type task struct {
	Engine string        `json:"engine"`
	Size   quantity.Size `json:"store"`
	What   string        `json:"task"`
	Bytes  int64         `json:"bytes"` // of keys and values that it concerns
	Took   time.Duration `json:"took_ns"`
	CPU    time.Duration `json:"cpu_ns"`          // of the cluster's processes
	Memory int64         `json:"anonymous_bytes"` // of the larger store, at its highest
}

// perGiB is the CPU for a gibibyte.
func (t task) perGiB() time.Duration {
	return time.Duration(float64(t.CPU) * float64(1<<30) / float64(t.Bytes))
}

func (t task) String() string {
	size, _ := t.Size.MarshalText() // never fails
	return fmt.Sprintf("%s, %s: %s: %v, %v CPU, %d MiB, %d MiB of memory", t.Engine, size, t.What, short(t.Took), short(t.CPU), t.Bytes>>20, t.Memory>>20)
}

// large is the sub-command: it shows whether work on one part of a store costs more when the
// store holds more.
func large(ctx context.Context, args []string) (err error) {
	g, err := readGrowth(args)
	if err != nil {
		return err
	}
	dir, remove, err := workDir(g.dir, "large")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	g.dir = dir
	most := int64(g.sizes[len(g.sizes)-1])
	if free, err := freeSpace(g.dir); err != nil || free < most+most/4+spaceReserve {
		return errors.Join(err, fmt.Errorf("%s has %d MiB free, and a store with %d MiB of data may take a quarter more: choose smaller -sizes or another -dir",
			g.dir, free>>20, most>>20))
	}
	var tasks []task
	for _, engine := range g.engines {
		done, failed := g.grow(ctx, engine)
		tasks = append(tasks, done...)
		if failed != nil {
			err = errors.Join(err, fmt.Errorf("engine %s: %w", engine, failed))
		}
	}
	printTasks(os.Stdout, tasks)
	if g.output != "" {
		err = errors.Join(err, writeJSON(g.output, tasks))
	}
	return err
}

func readGrowth(args []string) (g growth, err error) {
	g.progress = os.Stderr
	flags := flag.NewFlagSet("large", flag.ExitOnError)
	flags.StringVar(&g.binary, "flotilla", "bin/flotilla", "the binary to measure")
	flags.StringVar(&g.dir, "dir", "", "where the store keeps its data; a temporary directory if empty")
	engines := flags.String("engines", "badger,pebble", "engines of the store, one after the other")
	sizes := flags.String("sizes", "3GiB,30GiB", "keys and values of the store when it is looked at, from small to large")
	flags.IntVar(&g.valueSize, "value-size", 16<<10, "bytes of a value")
	flags.TextVar(&g.most, "read", quantity.Size(2<<30), "`size` of what a scan reads")
	flags.StringVar(&g.output, "o", "", "file for the result as JSON")
	_ = flags.Parse(args) // it exits

	g.engines = strings.Split(*engines, ",")
	for _, text := range strings.Split(*sizes, ",") {
		var size quantity.Size
		if err := size.UnmarshalText([]byte(text)); err != nil {
			return g, fmt.Errorf("-sizes: %w", err)
		}
		if len(g.sizes) > 0 && size <= g.sizes[len(g.sizes)-1] || size < 1<<20 {
			return g, fmt.Errorf("-sizes %q: want sizes from 1MiB on, each larger than the one before", *sizes)
		}
		g.sizes = append(g.sizes, size)
	}
	if g.valueSize < minValueSize || g.valueSize > maxValueSize || int(g.sizes[len(g.sizes)-1])/pairSize(g.valueSize) > keySpace || flags.NArg() > 0 {
		return g, fmt.Errorf("want values of %d to %d bytes, at most %d of them, and no arguments", minValueSize, maxValueSize, keySpace)
	}
	g.binary, err = filepath.Abs(g.binary)
	return g, err
}

// grow fills a store, and has it do everything at each size.
func (g growth) grow(ctx context.Context, engine string) (done []task, err error) {
	dir := filepath.Join(g.dir, engine)
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	cluster, err := process.StartCluster(ctx, process.ClusterOptions{Binary: g.binary, Dir: dir, Stores: 2, Replicas: 1, Engine: engine, Still: true, RaftStore: noChecks})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, cluster.Stop(time.Minute)) }()
	c, err := client.Dial(ctx, []string{cluster.Scheduler.Address}, nil, client.Options{RawOnly: true})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	d, err := newDirect(ctx, cluster)
	if err != nil {
		return nil, err
	}
	defer d.close()
	f := &flotilla{cluster, c, d}
	full, other := cluster.Stores[0], cluster.Stores[1]
	if status, err := full.StoreStatus(ctx); err != nil {
		return nil, err
	} else if len(status.Regions) == 0 {
		full, other = other, full
	}
	from := 0
	for i, size := range g.sizes {
		s := &sized{spot: keySpace * (i + 1) / (len(g.sizes) + 1), growth: g, flotilla: f, full: full, other: other, engine: engine, size: size, from: from, to: int(size) / pairSize(g.valueSize)}
		err := s.everything(ctx)
		done, from = append(done, s.done...), s.to
		if err != nil {
			return done, err
		}
	}
	return done, nil
}

// sized is a store that gets one size.
type sized struct {
	growth
	*flotilla
	full     *process.Role // the store
	other    *process.Role // is there for a snapshot
	engine   string
	size     quantity.Size
	from, to int // numbers of the keys that are added
	spot     int // the key whose region is split and sent: another one each time, as it may move
	done     []task
}

func (s *sized) everything(ctx context.Context) error {
	if err := s.measure(ctx, "fill", s.fill); err != nil {
		return err
	}
	if err := s.measure(ctx, "start after kill -9", s.restart); err != nil {
		return err
	}
	if err := s.measure(ctx, "scan", func(ctx context.Context) (int64, error) { return s.read(ctx, nil, nil, int64(s.most)) }); err != nil {
		return err
	}
	id, held, err := s.target(ctx)
	if err != nil {
		return err
	}
	if err := s.measure(ctx, "split", func(ctx context.Context) (int64, error) { return held, s.region(ctx, "split", id, "--policy=scan") }); err != nil {
		return err
	}
	to, err := s.other.StoreStatus(ctx)
	if err != nil {
		return err
	}
	if id, held, err = s.target(ctx); err != nil {
		return err
	}
	if err := s.measure(ctx, "snapshot", func(ctx context.Context) (int64, error) { return held, s.region(ctx, "add-peer", id, to.StoreID) }); err != nil {
		return err // the scheduler takes the first replica away then
	}
	if err := s.configure(ctx, noChecks, manyChecks); err != nil {
		return err
	}
	if err := s.measure(ctx, "consistency check", s.check); err != nil {
		return err
	}
	return s.configure(ctx, manyChecks, noChecks)
}
