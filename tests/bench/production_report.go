package main

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
)

func productionReport(p plan, rows []row) report {
	return report{
		Machine: machine(), GOMAXPROCS: runtime.GOMAXPROCS(0), ValueSize: p.valueSize, Keys: p.keys,
		Pairs: p.pairs, Seconds: p.duration.Seconds(), Rows: rows,
	}
}

func (r report) printProductionConditions(w io.Writer) {
	fmt.Fprintf(w, "\nThe cluster that `flotilla init` writes, on %s, in turns with etcd with TLS and three endpoints.\n",
		engineNames[r.Rows[0].Engine])
	r.printConditions(w)
	warnOfDisturbance(w, r.Rows)
}

// printProduction writes tables in Markdown.
func (r report) printProduction(w io.Writer) {
	r.printProductionConditions(w)
	rows := slices.Concat(groupBy(r.Rows, func(r row) string { return r.API })...)
	besideEtcd := filter(rows, func(r row) bool { return r.Against != withoutBackup })

	fmt.Fprintf(w, "\nMultiples of etcd's rate. The keyspace of Flotilla's API has %d regions:\n\n", rows[0].Regions)
	printByCallers(w, besideEtcd, func(r row) string { return fmt.Sprintf("%.1f×", r.ratio(rate).Median) })

	fmt.Fprint(w, "\nThe same with the lowest and the highest pair, and then the multiple of etcd's CPU:\n\n")
	printByCallers(w, besideEtcd, func(r row) string {
		return fmt.Sprintf("%v; %.2f", r.ratio(rate), r.ratio(cpu).Median)
	})

	for _, r := range filter(rows, func(r row) bool { return r.Against == withoutBackup }) {
		fmt.Fprintf(w, "\nWith the backup job, puts of %s have %v of their rate, at %v times their CPU.\n",
			countCallers(r.InFlight), r.ratio(rate), r.ratio(cpu))
	}
	printRoles(w, rows, func(r row) string {
		return fmt.Sprintf("%s API, %s, %s", r.API, r.Op, countCallers(r.InFlight))
	})
}

func countCallers(n int) string {
	if n == 1 {
		return "1 caller"
	}
	return fmt.Sprint(n, " callers")
}

func printByCallers(w io.Writer, rows []row, cell func(row) string) {
	loads := groupBy(rows, func(r row) string { return r.API + r.Op })
	header := []any{"API", "requests"}
	for _, r := range loads[0] {
		header = append(header, countCallers(r.InFlight))
	}

	t := newTable(w, header...)
	for _, same := range loads {
		cells := table.Row{same[0].API, same[0].Op}
		for _, r := range same {
			cells = append(cells, cell(r))
		}
		t.AppendRow(cells)
	}
	t.RenderMarkdown()
}

// printRoles shows where the CPU goes. etcd's members count as stores.
func printRoles(w io.Writer, rows []row, title func(row) string) {
	fmt.Fprint(w, "\nRates, and the cost of one operation. CPU is in µs, and counts are sums over the stores:\n\n")
	t := newTable(w, "load", "side", "ops/s", "p50, ms", "p99, ms",
		"CPU", "gateways", "stores", "schedulers", "backup", "client", "entries", "syncs")

	add := func(load, side string, runs []result) {
		if len(runs) == 0 || runs[0].Ops == 0 {
			return
		}
		cell := func(format func(time.Duration) string, of func(result) time.Duration) string {
			if d := median(runs, of); d > 0 {
				return format(d)
			}
			return ""
		}

		t.AppendRow(table.Row{
			load, side, fmt.Sprintf("%.0f", median(runs, rate)), cell(millis, p50), cell(millis, p99),
			cell(micros, func(r result) time.Duration { return r.CPU }),
			cell(micros, func(r result) time.Duration { return r.GatewayCPU }),
			cell(micros, func(r result) time.Duration { return r.StoreCPU }),
			cell(micros, func(r result) time.Duration { return r.SchedulerCPU }),
			cell(micros, func(r result) time.Duration { return r.BackupCPU }),
			cell(micros, func(r result) time.Duration { return r.LoadCPU }),
			count(runs, "proposed_entries"), count(runs, "log_writes"),
		})
	}
	for _, r := range rows {
		add(title(r), "Flotilla", r.Ours)
		add("", r.Against, r.Theirs)
		add("", emptyServerName, r.Ceiling)
	}
	t.RenderMarkdown()
}
