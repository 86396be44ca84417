package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	etcdKeyspace = "bench"

	// etcdKeyRows is what etcdstore puts before a key to name its row.
	etcdKeyRows = "\x05"
)

// etcdPlan has the flags that the benchmarks of etcd's API share.
type etcdPlan struct {
	plan
	engine   string
	selected regexp.Regexp
}

// flags takes the engine as the default if it is set. addPairFlags does so with the duration.
func (p *etcdPlan) flags(name string, valueSize int) *flag.FlagSet {
	flags := flag.NewFlagSet(name, flag.ExitOnError)
	flags.StringVar(&p.binary, "flotilla", "bin/flotilla", "the binary to measure")
	flags.StringVar(&p.dir, "dir", "", "where the clusters keep their data; a temporary directory if empty")
	flags.StringVar(&p.engine, "engine", cmp.Or(p.engine, "pebble"), "engine of the stores")
	flags.IntVar(&p.valueSize, "value-size", valueSize, "bytes of a value")
	return flags
}

// addPairFlags adds the flags of a benchmark in which two sides take turns.
func (p *etcdPlan) addPairFlags(flags *flag.FlagSet, names string) {
	flags.IntVar(&p.pairs, "pairs", 3, "runs of each side for each load")
	flags.DurationVar(&p.duration, "duration", cmp.Or(p.duration, 3*time.Second), "of each run")
	flags.TextVar(&p.selected, "run", regexp.MustCompile(""), "`regexp` that selects among "+names)
	flags.StringVar(&p.profiles, "profiles", "", "directory for the profiles of each figure")
}

// execute parses the flags, and runs a benchmark with a directory for its clusters.
func (p *etcdPlan) execute(flags *flag.FlagSet, args []string, benchmark func() error) (err error) {
	_ = flags.Parse(args) // it exits
	if p.valueSize < minValueSize || p.valueSize > maxValueSize || p.duration <= 0 || flags.NArg() > 0 {
		return fmt.Errorf("want values of %d to %d bytes, a duration, and no arguments", minValueSize, maxValueSize)
	}
	if p.binary, err = filepath.Abs(p.binary); err != nil {
		return err
	}

	dir, remove, err := workDir(p.dir, flags.Name())
	if err != nil {
		return err
	}
	p.dir = dir
	return errors.Join(benchmark(), remove())
}

// etcdAPI is a cluster of ours, as etcd's client reaches it. Its first gateway counts as the leader.
type etcdAPI struct {
	etcd    // has the requests and the clients, and no members
	label   string
	cluster *process.Cluster
	rows    *client.Client // works in the keyspace
}

// start starts a cluster with an empty keyspace and one gateway. Each store holds all regions.
func (p *etcdPlan) start(ctx context.Context, label string, stores int) (_ *etcdAPI, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()

	a := &etcdAPI{etcd: etcd{compares: true}, label: label}
	a.cluster, err = process.StartCluster(ctx, process.ClusterOptions{
		Binary: p.binary, Dir: filepath.Join(p.dir, label), Stores: stores, Engine: p.engine, Still: true, Env: p.env,
	})
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, a.close())
		}
	}()

	if err := a.cluster.CreateEtcdKeyspace(ctx, etcdKeyspace); err != nil {
		return nil, err
	}
	a.rows, err = client.Dial(ctx, a.cluster.Endpoints(), nil, client.Options{Keyspace: etcdKeyspace})
	if err != nil {
		return nil, err
	}

	g, err := a.cluster.StartEtcdGateway(ctx, etcdKeyspace, "--set", "gateway.memory-limit=1GiB") // whatever the machine
	if err != nil {
		return nil, err
	}
	a.leader = g.Etcd
	return a, a.connect(1)
}

// split divides the rows of the keys evenly among regions, and spreads the leaders.
func (a *etcdAPI) split(ctx context.Context, keys, regions int) error {
	return splitKeyspace(ctx, a.cluster, a.rows, etcdKeyRows, keys, regions)
}

// splitKeyspace is like [etcdAPI.split] for the keyspace of any client, whose rows have a prefix.
func splitKeyspace(
	ctx context.Context, cluster *process.Cluster, c *client.Client, prefix string, keys, regions int,
) error {
	if regions <= 1 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()

	keyspace, err := c.Keyspace(ctx)
	if err != nil {
		return err
	}
	var bounds []string
	for i := 1; i < regions; i++ {
		bound := slices.Concat(keyspace.TxnPrefix, []byte(prefix), key(i*keys/regions))
		bounds = append(bounds, fmt.Sprintf("%x", mvcc.EncodeKey(bound)))
	}

	before, _, err := cluster.Admin().Regions(ctx, nil, 1)
	if err != nil {
		return err
	}
	if _, _, err := cluster.Admin().SplitRegions(ctx, bounds); err != nil {
		return err
	}
	return cluster.SpreadLeaders(ctx, before.Count+len(bounds))
}

// awaitRow waits until a key has its row where split expects it. With another format of rows, one
// region would hold all keys unnoticed.
func (a *etcdAPI) awaitRow(ctx context.Context, key []byte) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	return process.Poll(ctx, 100*time.Millisecond, func() error {
		_, err := transactions{flotilla: &flotilla{client: a.rows}}.get(ctx, 0, append([]byte(etcdKeyRows), key...))
		return err
	})
}

func (a *etcdAPI) name() string { return a.label }

func (a *etcdAPI) gateway() *process.Gateway { return a.cluster.Gateways[0] }

func (a *etcdAPI) servers() *process.Cluster { return a.cluster }

func (a *etcdAPI) stores() []*process.Process { return (&flotilla{cluster: a.cluster}).stores() }

func (a *etcdAPI) cpu() (time.Duration, error) { return a.cluster.CPU() }

func (a *etcdAPI) counters(ctx context.Context) (map[string]uint64, error) {
	return a.cluster.Counters(ctx)
}

func (a *etcdAPI) close() error {
	if a.rows != nil {
		a.rows.Close()
	}
	return errors.Join(a.cluster.Exited(), a.etcd.close(), a.cluster.Kill())
}

// A goal judges a row, and describes the result.
type goal func(row) string

func verdict(met bool) string {
	if met {
		return "met"
	}
	return "MISSED"
}
