package main

import (
	"fmt"
	"io"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/flotillakv/flotilla/tests/measure"
)

// zoneReport has the results for one round trip. Its first side is etcd.
type zoneReport struct {
	RoundTrip time.Duration `json:"round_trip_ns"`
	Sides     []string      `json:"sides"`
	Probes    []probed      `json:"probes"` // by side
	Rows      []zoneRow     `json:"rows"`
}

type zoneRow struct {
	Op      string     `json:"op"`
	Callers int        `json:"callers"`
	Runs    [][]result `json:"runs"` // by side
}

func (z zoning) printConditions(w io.Writer) {
	fmt.Fprintf(w, "%s, %d regions, %d keys, %d-byte values, %d rounds of %v\n",
		machine(), z.regions[0], z.keys, z.valueSize, z.pairs, z.duration)
	fmt.Fprintln(w, "The client is in the preferred zone, and in that of etcd's leader.")
	if z.spread {
		fmt.Fprintln(w, "Without a preference, its zone leads a third of the regions, and another leads the schedulers.")
	}
}

// print writes tables in Markdown.
func (r zoneReport) print(w io.Writer) {
	fmt.Fprintf(w, "\nMedian / p99 in ms with a round trip of %v, and the median as a multiple of etcd's:\n\n",
		r.RoundTrip)
	header := []any{"load", "callers", r.Sides[0]}
	for _, side := range r.Sides[1:] {
		header = append(header, side, "× etcd")
	}

	t := newTable(w, header...)
	for _, row := range r.Rows {
		theirs := row.Runs[0]
		cells := table.Row{row.Op, row.Callers, latencies(theirs)}
		for _, ours := range row.Runs[1:] {
			ratio := measure.Ratio(measure.Column(ours, p50), measure.Column(theirs, p50))
			cells = append(cells, latencies(ours), fmt.Sprintf("%.2f", ratio.Median))
		}
		t.AppendRow(cells)
	}
	t.RenderMarkdown()

	fmt.Fprint(w, "\nA p99 with † has fewer than 100 samples, and is about the maximum. A probe took, in ms:\n\n")
	t = newTable(w, "side", "within the zone", "to another zone")
	for i, p := range r.Probes {
		t.AppendRow(table.Row{r.Sides[i], millis(p.Near), millis(p.Far)})
	}
	t.RenderMarkdown()
}

// pooled merges the samples of all runs, because a run with one caller has few.
func pooled(runs []result) *hdrhistogram.Histogram {
	all := hdrhistogram.New(1, longestLatency, 3)
	for _, r := range runs {
		all.Merge(r.latency)
	}
	return all
}

func latencies(runs []result) string {
	all := pooled(runs)
	text := fmt.Sprintf("%.1f / %.1f", float64(all.ValueAtQuantile(50))/1e3, float64(all.ValueAtQuantile(99))/1e3)
	if all.TotalCount() < 100 {
		text += "†"
	}
	return text
}
