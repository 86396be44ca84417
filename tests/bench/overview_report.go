package main

import (
	"fmt"
	"io"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
)

// groupBy returns the groups in the order of their first members.
func groupBy[T any](all []T, name func(T) string) (groups [][]T) {
	index := map[string]int{}
	for _, v := range all {
		i, known := index[name(v)]
		if !known {
			i = len(groups)
			index[name(v)] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], v)
	}
	return groups
}

func (r row) conditions() string {
	return fmt.Sprintf("%d regions, %d operations in flight", r.Regions, r.InFlight)
}

func byOp(rows []row) [][]row { return groupBy(rows, func(r row) string { return r.Op }) }

// printOverview writes tables in Markdown.
func (r report) printOverview(w io.Writer) {
	r.printConditions(w)
	warnOfDisturbance(w, r.Rows)
	for _, rows := range groupBy(r.Rows, row.conditions) {
		for _, against := range groupBy(rows, func(r row) string { return r.Against }) {
			printRatios(w, against)
		}
		printCosts(w, rows)
	}
}

func printRatios(w io.Writer, rows []row) {
	fmt.Fprintf(w, "\nMultiples of the figures of %s, with %s:\n\n", rows[0].Against, rows[0].conditions())
	loads := byOp(rows)
	header := []any{"load"}
	for _, r := range loads[0] {
		header = append(header, "rate, "+engineNames[r.Engine], "CPU, "+engineNames[r.Engine])
	}

	t := newTable(w, header...)
	for _, engines := range loads {
		cells := table.Row{engines[0].Op}
		for _, r := range engines {
			cells = append(cells, r.ratio(rate), fmt.Sprintf("%.2f", r.ratio(cpu).Median))
		}
		t.AppendRow(cells)
	}
	t.RenderMarkdown()
}

func printCosts(w io.Writer, rows []row) {
	fmt.Fprint(w, "\nRates, and the cost of one operation. CPU is in µs, and counts are sums over the stores:\n\n")
	t := newTable(w, "load", "side", "ops/s", "p50, ms", "p99, ms", "CPU", "stores", "scheduler", "client",
		"entries", "messages", "syncs", "allocations")
	add := func(op, side string, runs []result) {
		t.AppendRow(table.Row{
			op, side, fmt.Sprintf("%.0f", median(runs, rate)), millis(median(runs, p50)), millis(median(runs, p99)),
			micros(median(runs, func(r result) time.Duration { return r.CPU })),
			micros(median(runs, func(r result) time.Duration { return r.StoreCPU })),
			micros(median(runs, func(r result) time.Duration { return r.SchedulerCPU })),
			micros(median(runs, func(r result) time.Duration { return r.LoadCPU })),
			count(runs, "proposed_entries"), count(runs, "messages"), count(runs, "log_writes"),
			count(runs, "allocations"),
		})
	}

	for _, engines := range byOp(rows) {
		for _, same := range groupBy(engines, row.title) {
			add(same[0].Op, engineNames[same[0].Engine], same[0].Ours)
			for _, r := range same {
				add("", r.Against, r.Theirs)
			}
		}
	}
	t.RenderMarkdown()
}

func millis(d time.Duration) string { return fmt.Sprintf("%.2f", d.Seconds()*1e3) }
func micros(d time.Duration) string { return fmt.Sprintf("%.1f", d.Seconds()*1e6) }

// count returns the median growth of a counter for one operation, or "" for a side without counters.
func count(runs []result, name string) string {
	if runs[0].Counters == nil {
		return ""
	}
	return fmt.Sprintf("%.2f", median(runs, func(r result) float64 { return r.Counters[name] }))
}
