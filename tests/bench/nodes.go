package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"runtime/debug"
	"slices"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
)

// nodesLimit is what the p99 of writes and of events must stay below.
const nodesLimit = 100 * time.Millisecond

// nodesPlan has the flags of the subcommand etcd-nodes.
type nodesPlan struct {
	binary, dir, profiles string
	withEtcd, search      bool
	from, etcdFrom        int
	step                  float64
	duration              time.Duration
}

// A ladder looks for the largest cluster that one side serves.
type ladder struct {
	name   string
	next   int // 0 when the search has ended
	trials []nodesTrial
}

// findLargestCluster is the subcommand etcd-nodes.
func findLargestCluster(ctx context.Context, args []string) (err error) {
	p, err := readNodesPlan(args)
	if err != nil {
		return err
	}
	dir, remove, err := workDir(p.dir, "etcd-nodes")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	p.dir = dir
	if err := useDefaultCollectors(); err != nil {
		return err
	}
	debug.SetGCPercent(400) // leaves the servers more of the CPU

	ladders := []*ladder{{name: "Flotilla", next: p.from}}
	if p.withEtcd {
		ladders = append(ladders, &ladder{name: "etcd", next: cmp.Or(p.etcdFrom, p.from)})
	}
	defer func() { p.print(os.Stdout, ladders) }()
	for slices.ContainsFunc(ladders, func(l *ladder) bool { return l.next > 0 }) {
		for _, l := range filter(ladders, func(l *ladder) bool { return l.next > 0 }) {
			t, err := p.try(ctx, l.name, l.next)
			if err != nil {
				return fmt.Errorf("%s with %d nodes: %w", l.name, l.next, err)
			}
			fmt.Fprintln(os.Stderr, time.Now().Format(time.TimeOnly), t.cells(l.name))
			if l.add(t, p.step); !p.search {
				l.next = 0
			}
		}
	}
	return nil
}

func readNodesPlan(args []string) (p nodesPlan, _ error) {
	flags := flag.NewFlagSet("etcd-nodes", flag.ExitOnError)
	flags.StringVar(&p.binary, "flotilla", "bin/flotilla", "the binary to measure")
	flags.StringVar(&p.dir, "dir", "", "where the clusters keep their data; a temporary directory if empty")
	flags.StringVar(&p.profiles, "profiles", "", "`directory` for the profiles of each of our trials")
	flags.BoolVar(&p.withEtcd, "etcd", true, "also measure etcd")
	flags.BoolVar(&p.search, "search", true, "false runs one trial of each side, and does not end it early")
	flags.IntVar(&p.from, "nodes", 2000, "of the first trial")
	flags.IntVar(&p.etcdFrom, "etcd-nodes", 0, "of etcd's first trial, if that differs")
	flags.Float64Var(&p.step, "step", 1.25, "factor between the nodes of two trials")
	flags.DurationVar(&p.duration, "duration", 5*time.Minute, "of a trial")
	_ = flags.Parse(args) // it exits
	if p.from < leastNodes || p.etcdFrom < 0 || !(p.step >= 1.05) || p.duration < 10*time.Second || flags.NArg() > 0 {
		return p, fmt.Errorf("want at least %d nodes, a step of 1.05 and ten seconds, and no arguments", leastNodes)
	}
	return p, nil
}

const leastNodes = 100

// add goes up after a success and down after a failure, until it has had both.
func (l *ladder) add(t nodesTrial, step float64) {
	l.trials = append(l.trials, t)
	if t.served() {
		l.next = int(math.Round(float64(t.nodes) * step))
	} else {
		l.next = int(math.Round(float64(t.nodes) / step))
	}
	if t.served() != l.trials[0].served() || l.next < leastNodes {
		l.next = 0
	}
}

func (l *ladder) largest() (nodes int) {
	for _, t := range filter(l.trials, nodesTrial.served) {
		nodes = max(nodes, t.nodes)
	}
	return nodes
}

func (p nodesPlan) print(w io.Writer, ladders []*ladder) {
	fmt.Fprintf(w, "\n%s. Each trial lasts %v, and needs a p99 below %v. Latencies are the median and the p99 in ms.\n\n",
		machine(), p.duration, nodesLimit)
	t := newTable(w, "side", "nodes", "seconds", "writes", "events", "gets", "restart, s", "cores of the servers", "of the load", "result")
	for _, l := range ladders {
		for _, trial := range l.trials {
			t.AppendRow(table.Row(trial.cells(l.name)))
		}
	}
	t.RenderMarkdown()

	fmt.Fprintf(w, "\nFlotilla has served %d nodes", ladders[0].largest())
	if len(ladders) > 1 && ladders[1].largest() > 0 {
		ours, theirs := ladders[0].largest(), ladders[1].largest()
		fmt.Fprintf(w, ", and etcd %d. That is %.2f times as many (at least 2×: %s)",
			theirs, float64(ours)/float64(theirs), verdict(ours >= 2*theirs))
	}
	fmt.Fprintln(w, ".")
}
