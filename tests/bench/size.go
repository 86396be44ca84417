package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/quantity"
)

// sizePlan has the flags of the subcommand etcd-large.
type sizePlan struct {
	binary   string
	against  string // another binary, which takes the place of etcd
	withEtcd bool
	dir      string

	states []sizeState
	tasks  []string
	scale  float64
	memory quantity.Size // of a host in the state limited
	nodes  int           // of the Kubernetes cluster beside a replacement

	pairs, longPairs int
	duration, rest   time.Duration

	output, before, profiles string
}

// compareAtSize is the subcommand etcd-large.
func compareAtSize(ctx context.Context, args []string) (err error) {
	p, err := readSizePlan(args)
	if err != nil {
		return err
	}
	report, err := openSizeReport(p)
	if err != nil {
		return err
	}

	dir, remove, err := workDir(p.dir, "etcd-large")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	if p.dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	if err := p.checkMachine(); err != nil {
		return err
	}

	if err := useDefaultCollectors(); err != nil {
		return err
	}

	// A state takes up to an hour, so its failure does not cost the results of the others.
	for _, state := range p.states {
		r := &sizeRun{sizePlan: p, state: state, report: report}
		if failed := r.run(ctx); failed != nil {
			err = errors.Join(err, fmt.Errorf("state %s: %w", state.name, failed))
		}
		report.print(os.Stdout, state)

		if ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
	}
	return err
}

func readSizePlan(args []string) (p sizePlan, err error) {
	var stateNames []string
	for _, s := range sizeStates {
		stateNames = append(stateNames, s.name)
	}

	flags := flag.NewFlagSet("etcd-large", flag.ExitOnError)
	flags.StringVar(&p.binary, "flotilla", "bin/flotilla", "the binary to measure")
	flags.StringVar(&p.against, "against", "", "another binary, whose cluster takes the place of etcd")
	flags.BoolVar(&p.withEtcd, "etcd", true, "run etcd beside Flotilla")
	flags.StringVar(&p.dir, "dir", "", "where the clusters keep their data, and leave their logs; a temporary directory if empty")
	states := flags.String("states", strings.Join(stateNames, ","), "the states to measure")
	tasks := flags.String("tasks", strings.Join(sizeTaskNames(), ","), "the tasks to measure; every state begins with load")
	flags.Float64Var(&p.scale, "scale", 1, "multiplies the number of keys of each state")
	flags.TextVar(&p.memory, "memory", quantity.Size(1<<30), "`size` of a host's memory in the state limited")
	flags.IntVar(&p.nodes, "nodes", 1000, "of the Kubernetes cluster whose load runs beside the task replace")
	flags.IntVar(&p.pairs, "pairs", 3, "runs of each side for a short task")
	flags.IntVar(&p.longPairs, "long-pairs", 1, "runs of each side for the tasks list and restart")
	flags.DurationVar(&p.duration, "duration", 15*time.Second, "length of a run of gets or updates, and of a profile")
	flags.DurationVar(&p.rest, "rest", time.Minute, "the longest wait for a cluster to become idle after its writes")
	flags.StringVar(&p.output, "o", "", "`file` for the figures in JSON; it keeps those of earlier runs that are not measured again")
	flags.StringVar(&p.before, "before", "", "`file` that -o has written for an earlier binary, to compare with")
	flags.StringVar(&p.profiles, "profiles", "", "`directory` for the profiles of each task")
	_ = flags.Parse(args) // it exits

	if p.nodes < leastNodes || p.pairs < 1 || p.longPairs < 1 || p.duration <= 0 || flags.NArg() > 0 {
		return p, fmt.Errorf("want at least one pair, %d nodes, a duration, and no arguments", leastNodes)
	}
	if !(p.scale >= leastScale && p.scale <= 1) {
		return p, fmt.Errorf("-scale %g: want %g to 1", p.scale, leastScale)
	}

	selected, err := chooseNames("states", *states, stateNames)
	if err != nil {
		return p, err
	}
	p.states = filter(sizeStates, func(s sizeState) bool { return slices.Contains(selected, s.name) })
	p.tasks, err = chooseNames("tasks", *tasks, sizeTaskNames())
	return p, err
}

// chooseNames parses the value of a flag that takes a list of known names.
func chooseNames(flag, list string, known []string) ([]string, error) {
	names := strings.Split(list, ",")
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("-%s: %q is not among %s", flag, name, strings.Join(known, ", "))
		}
	}
	return names, nil
}

// wants reports whether any of the tasks is selected.
func (p sizePlan) wants(tasks ...string) bool {
	return slices.ContainsFunc(tasks, func(task string) bool { return slices.Contains(p.tasks, task) })
}

// checkMachine finds before the first state what a later state would lack.
func (p sizePlan) checkMachine() error {
	for _, state := range p.states {
		if state.pods && p.wants("apiserver") {
			if _, err := exec.LookPath("kube-apiserver"); err != nil {
				return fmt.Errorf("%w: install it, or leave pods out of -states", err)
			}
		}
		if err := p.checkSpace(p.spaceOfFlotilla(state)); err != nil {
			return fmt.Errorf("state %s: %w: choose a smaller -scale or another -dir", state.name, err)
		}
	}
	return nil
}

// These estimates of disk space are multiples of the bytes of all keys and values.
const (
	flotillaSpace = 5.0 // three stores, and the chain of the backup job
	copiesSpace   = 1.2 // a backup and a snapshot, less the chain, which is deleted before them
	etcdSpace     = 7.0 // three members

	logSpace = 3 << 30 // bytes of a cluster's three Raft logs
)

func (p sizePlan) spaceOfFlotilla(state sizeState) float64 {
	factor := flotillaSpace
	if state.copies && p.wants("backup", "restore", "import") {
		factor += copiesSpace
	}
	return factor*float64(state.data(p.scale).bytes()) + logSpace
}

func (p sizePlan) checkSpace(bytes float64) error {
	free, err := freeSpace(p.dir)
	if need := int64(bytes) + spaceReserve; err == nil && free < need {
		err = fmt.Errorf("the run may take %d MiB, and %s has %d MiB free", need>>20, p.dir, free>>20)
	}
	return err
}
