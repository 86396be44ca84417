package main

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
)

// An etcdLoad is a row of the subcommand etcd-large.
type etcdLoad struct {
	name, op string
	inFlight int
	goal     goal
}

func loadNames(loads []etcdLoad) string {
	var names []string
	for _, l := range loads {
		names = append(names, l.name)
	}
	return strings.Join(names, ", ")
}

func (p *etcdPlan) choose(loads []etcdLoad) []etcdLoad {
	return filter(loads, func(l etcdLoad) bool { return p.selected.MatchString(l.name) })
}

// report measures the loads, and prints the results with their goals.
func (p *etcdPlan) report(ctx context.Context, loads []etcdLoad, regions int, run func(etcdLoad) (row, error)) error {
	var figures []figure
	for _, l := range loads {
		figures = append(figures, figure{l.name, regions, func(context.Context) (row, error) { return run(l) }})
	}
	rows, err := measureFigures(ctx, p.plan, p.engine, figures)
	if err != nil {
		return err
	}

	report{
		Machine: machine(), GOMAXPROCS: runtime.GOMAXPROCS(0), ValueSize: p.valueSize, Keys: p.keys,
		Pairs: p.pairs, Seconds: p.duration.Seconds(), Rows: rows,
	}.print(os.Stdout)

	fmt.Println("\nour CPU in µs for one operation, and the goals:")
	t := newTable(os.Stdout, "op", "gateways", "stores", "scheduler", "load", "goal")
	for i, r := range rows {
		part := func(of func(result) time.Duration) string { return micros(median(r.Ours, of)) }
		cells := table.Row{
			r.Op,
			part(func(r result) time.Duration { return r.GatewayCPU }),
			part(func(r result) time.Duration { return r.StoreCPU }),
			part(func(r result) time.Duration { return r.SchedulerCPU }),
			part(func(r result) time.Duration { return r.LoadCPU }),
			loads[i].goal(r),
		}
		t.AppendRow(cells)
	}
	t.Render()
	return nil
}
