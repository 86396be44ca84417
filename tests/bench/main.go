package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/measure"
)

// noLoadSplits is the variable that keeps the regions as they are.
const noLoadSplits = "FLOTILLA_SPLIT_QPS_THRESHOLD=0"

// plan is what to measure.
type plan struct {
	binary        string
	against       string // another binary, or empty for etcd
	dir           string
	engines       []string
	ops           []string
	only          string
	workloads     []workload // of the overview
	separateRoles bool       // the production cluster has a process for each role
	withEtcd      bool       // in the overview
	chart         string
	csv           string
	parts         []string // of the overview
	inFlight      []int
	pairs         int
	duration      time.Duration
	rest          time.Duration
	keys          int
	readKeys      int
	regions       []int
	valueSize     int
	output        string
	profiles      string
	env           []string         // of our processes
	key           func(int) []byte // by number; nil means the function key
}

var subcommands = map[string]func(ctx context.Context, args []string) error{
	"sustained":   sustained,
	"large":       large,
	"backup":      copyFigures,
	"zones":       acrossZones,
	"scale":       scale,
	"etcd":        etcdRates,
	"etcd-large":  compareAtSize,
	"etcd-nodes":  findLargestCluster,
	"etcd-steady": etcdSteady,
	"plots":       drawPlots,
	"neighbour":   runNeighbour,
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == "etcdnode" {
		exit(etcdNode(os.Args[2:]))
	}
	if len(os.Args) > 1 && os.Args[1] == "emptynode" {
		exit(emptyNode(os.Args[2:]))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if len(os.Args) > 1 && subcommands[os.Args[1]] != nil {
		exit(subcommands[os.Args[1]](ctx, os.Args[2:]))
	}
	p, err := readPlan()
	if err == nil {
		err = run(ctx, p)
	}
	exit(err)
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func readPlan() (p plan, err error) {
	flag.StringVar(&p.binary, "flotilla", "bin/flotilla", "the binary to measure")
	flag.StringVar(&p.against, "against", "",
		"another binary, such as that of a release, which gets the same loads; it replaces etcd, except in the overview")
	flag.StringVar(&p.dir, "dir", "", "where both clusters keep their data; a temporary directory if empty")
	engines := flag.String("engines", "badger,pebble", "engines of the stores; the part production takes pebble if it is listed")
	ops := flag.String("ops", "overview",
		"kinds of load: overview, or put and get for raw keys, or txn for the figures of transactions, or ycsb, or gateway")
	flag.StringVar(&p.only, "only", "", "only the figures whose name contains this")
	rows := flag.String("rows", "", "rows of the overview: "+workloadIDs(workloads))
	parts := flag.String("parts", "",
		"of the overview: production, engines or both, with a comma (default both, or engines with -against)")
	flag.BoolVar(&p.withEtcd, "etcd", true, "include etcd in the overview; false needs -against")
	flag.StringVar(&p.chart, "chart", "", "file for the part engines as an SVG chart")
	flag.StringVar(&p.csv, "csv", "", csvUsage+"; for the part production")
	inFlight := flag.String("inflight", "",
		"requests under way at once (default 1,16,256 in the part production, 256 in the part engines, else 1,64,256)")
	flag.IntVar(&p.pairs, "pairs", 3, "runs of each side for each load")
	flag.DurationVar(&p.duration, "duration", 3*time.Second, "of each run; the overview has a default of 1s")
	flag.DurationVar(&p.rest, "rest", 30*time.Second,
		"between the last write and the gets after a rest; with -against and -ops, before the first run")
	flag.IntVar(&p.keys, "keys", 100_000, "distinct keys of puts and transactions")
	flag.IntVar(&p.readKeys, "read-keys", 2_000_000, "distinct keys of raw gets; in the overview, which fills each turn anew, -keys is the default")
	regions := flag.String("regions", "", "of our clusters (default 256 in the overview, else 1,16,256)")
	flag.IntVar(&p.valueSize, "value-size", 128, "bytes of a value")
	flag.StringVar(&p.output, "o", "", "file for the result as JSON")
	flag.StringVar(&p.profiles, "profiles", "", "directory for the profiles of each figure, which are taken in one more run")
	flag.BoolVar(&p.separateRoles, "separate-roles", false, separateRolesUsage)
	flag.Parse()

	usualInFlight, usualRegions := "1,64,256", "1,16,256"
	if *ops == "overview" {
		usualInFlight, usualRegions = "256", "256"
		if !isSet(flag.CommandLine, "duration") {
			p.duration = time.Second
		}
		if !isSet(flag.CommandLine, "read-keys") {
			p.readKeys = p.keys
		}
	}
	p.engines, p.ops = strings.Split(*engines, ","), strings.Split(*ops, ",")
	if p.inFlight, err = numbers("inflight", cmp.Or(*inFlight, usualInFlight)); err != nil {
		return p, err
	}
	if p.regions, err = numbers("regions", cmp.Or(*regions, usualRegions)); err != nil {
		return p, err
	}
	if *ops == "overview" {
		err = cmp.Or(p.selectOverview(*rows), p.selectParts(*parts))
	} else if *rows != "" || *parts != "" || p.chart != "" || p.csv != "" || !p.withEtcd {
		err = errors.New("-parts, -rows, -chart, -csv and -etcd belong to the overview: omit them, or omit -ops")
	}
	if err != nil {
		return p, err
	}
	for _, op := range p.ops {
		if op != "put" && op != "get" && *ops != "txn" && *ops != "overview" &&
			(*ops != "ycsb" && *ops != "gateway" || p.against != "") {
			return p, fmt.Errorf("-ops %q: want put and get, or overview or txn alone, or ycsb or gateway alone and without -against", op)
		}
	}
	if p.pairs < 1 || min(p.keys, p.readKeys) < max(txnKeys, slices.Max(p.regions)) || p.valueSize < minValueSize || p.valueSize > maxValueSize || flag.NArg() > 0 {
		return p, fmt.Errorf("want at least one pair, %d keys and one for each region, %d to %d bytes of value, and no arguments", txnKeys, minValueSize, maxValueSize)
	}
	if p.against != "" {
		if p.against, err = filepath.Abs(p.against); err != nil {
			return p, err
		}
	}
	p.binary, err = filepath.Abs(p.binary)
	return p, err
}

// isSet reports whether the command line has a flag.
func isSet(flags *flag.FlagSet, name string) (set bool) {
	flags.Visit(func(f *flag.Flag) { set = set || f.Name == name })
	return set
}

// numbers parses the value of a flag that takes a list.
func numbers(flag, list string) (all []int, err error) {
	for s := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(s)
		if err != nil || n < 1 {
			return nil, fmt.Errorf("-%s %q: want numbers from 1", flag, list)
		}
		all = append(all, n)
	}
	return all, nil
}

// run measures everything in the plan and reports it.
func run(ctx context.Context, p plan) (err error) {
	dir, remove, err := workDir(p.dir, "bench")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	p.dir = dir
	p.env = []string{noLoadSplits}
	r := report{Machine: machine(), GOMAXPROCS: runtime.GOMAXPROCS(0), ValueSize: p.valueSize, Keys: p.keys, ReadKeys: p.readKeys, Pairs: p.pairs, Seconds: p.duration.Seconds()}
	if p.ops[0] == "overview" {
		return runOverview(ctx, p, r)
	}

	rowsOf := measureRaw
	switch {
	case p.against != "":
		rowsOf = measureAgainst
	case p.ops[0] == "txn":
		rowsOf = measureTransactions
	case p.ops[0] == "ycsb":
		rowsOf = measureYCSB
	case p.ops[0] == "gateway":
		rowsOf, r.ReadKeys = measureGateway, p.keys
	}
	for _, engine := range p.engines {
		rows, err := rowsOf(ctx, p, engine)
		if err != nil {
			return fmt.Errorf("engine %s: %w", engine, err)
		}
		r.Rows = append(r.Rows, rows...)
	}
	r.print(os.Stdout)
	if p.ops[0] == "gateway" {
		printGatewayGoal(os.Stdout, r.Rows)
	}
	if p.output == "" {
		return nil
	}
	return writeJSON(p.output, r)
}

// of returns the plan of the clusters for one kind of load.
func (p plan) of(op string) plan {
	p.dir = filepath.Join(p.dir, op)
	if op == "get" {
		p.keys = p.readKeys
	}
	return p
}

func (p plan) load(op string, inFlight int) load {
	return load{op: op, inFlight: inFlight, keys: p.keys, valueSize: p.valueSize, duration: p.duration}
}

// borders are where the regions of a cluster for raw or txn keys begin, but for the first.
func (p plan) borders(keys string, regions int) (borders [][]byte) {
	keyOf := key
	if p.key != nil {
		keyOf = p.key
	}
	for i := 1; i < regions; i++ {
		k := keyOf(i * p.keys / regions)
		if keys == "txn" {
			k = mvcc.EncodeKey(k)
		}
		borders = append(borders, k)
	}
	return borders
}

// entrant is a side and its load.
type entrant struct {
	side
	load
}

func (e entrant) run(ctx context.Context) (result, error) {
	r, err := e.measure(ctx, e.side)
	if err != nil {
		return r, fmt.Errorf("%s: %w", e.name(), err)
	}
	return r, nil
}

// compare lets both sides find their best, then runs them in turn.
func (p plan) compare(ctx context.Context, ours, theirs entrant) (row, error) {
	both := [2]entrant{ours, theirs}
	for _, e := range both {
		if err := e.tune(ctx, e.load); err != nil {
			return row{}, fmt.Errorf("%s: tune: %w", e.name(), err)
		}
	}

	runs, err := measure.Alternate(p.pairs, func(i int) (result, error) { return both[i].run(ctx) })
	if err != nil {
		return row{}, err
	}
	return row{
		Op: ours.op, InFlight: ours.inFlight, Ours: runs[0], measured: ours,
		Against: theirs.name(), Connections: theirs.connections(), Theirs: runs[1],
	}, nil
}
