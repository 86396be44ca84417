package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/flotillakv/flotilla/tests/measure"
)

// report is everything one run of the command found.
type report struct {
	Machine    string  `json:"machine"`
	GOMAXPROCS int     `json:"gomaxprocs"`
	ValueSize  int     `json:"value_size"`
	Keys       int     `json:"keys"`
	ReadKeys   int     `json:"read_keys"`
	Pairs      int     `json:"pairs"`
	Seconds    float64 `json:"seconds_per_run"`
	Rows       []row   `json:"rows"`

	Production *report `json:"production,omitempty"` // that part of the overview
}

// row is one kind of load: the runs of two sides, in the order they were made.
type row struct {
	Engine      string   `json:"engine"`
	API         string   `json:"api,omitempty"` // only in the part production
	Op          string   `json:"op"`
	Regions     int      `json:"regions"`
	InFlight    int      `json:"in_flight"`
	Ours        []result `json:"runs"`
	Against     string   `json:"against"`
	Connections int      `json:"against_connections"`
	Theirs      []result `json:"against_runs"`
	Ceiling     []result `json:"ceiling_runs,omitempty"` // of the empty server

	measured entrant // our side and its load, unless another program has sent that
}

// ratio compares neighbouring runs.
func (r row) ratio(of func(result) float64) measure.Spread {
	return measure.Ratio(measure.Column(r.Ours, of), measure.Column(r.Theirs, of))
}

func median[T measure.Number](results []result, of func(result) T) T {
	return measure.Median(measure.Column(results, of))
}

func rate(r result) float64      { return r.Rate }
func cpu(r result) float64       { return float64(r.CPU) }
func p50(r result) time.Duration { return r.P50 }
func p99(r result) time.Duration { return r.P99 }

func (r row) title() string {
	return fmt.Sprintf("%s %s, %d regions, %d in flight", r.Engine, r.Op, r.Regions, r.InFlight)
}

func (r row) String() string {
	return fmt.Sprintf("%s: %.0f/s and %.1f µs against %.0f/s and %.1f µs of %s, rate x %v, CPU x %v",
		r.title(), median(r.Ours, rate), median(r.Ours, cpu)/1000, median(r.Theirs, rate), median(r.Theirs, cpu)/1000, r.Against, r.ratio(rate), r.ratio(cpu))
}

func (r report) printConditions(w io.Writer) {
	keys := fmt.Sprint(r.Keys, " keys")
	if r.ReadKeys > 0 {
		keys += fmt.Sprintf(" (raw gets: %d)", r.ReadKeys)
	}
	fmt.Fprintf(w, "%s, GOMAXPROCS %d, %d-byte values, %s, %d pairs of %g s; medians, ratios as median [low, high]\n",
		r.Machine, r.GOMAXPROCS, r.ValueSize, keys, r.Pairs, r.Seconds)
}

// print writes the tables.
func (r report) print(w io.Writer) {
	r.printConditions(w)
	t := newTable(w, "engine", "op", "regions", "in flight", "ops/s", "p50", "p99", "CPU µs/op", "against", "ops/s", "p50", "p99", "CPU µs/op", "conns", "rate x", "CPU x", "p50 x", "p99 x")
	for _, row := range r.Rows {
		t.AppendRow(table.Row{row.Engine, row.Op, row.Regions, row.InFlight,
			fmt.Sprintf("%.0f", median(row.Ours, rate)), median(row.Ours, p50), median(row.Ours, p99), fmt.Sprintf("%.2f", median(row.Ours, cpu)/1000),
			row.Against, fmt.Sprintf("%.0f", median(row.Theirs, rate)), median(row.Theirs, p50), median(row.Theirs, p99), fmt.Sprintf("%.2f", median(row.Theirs, cpu)/1000),
			row.Connections, row.ratio(rate), row.ratio(cpu),
			row.ratio(func(r result) float64 { return float64(r.P50) }), row.ratio(func(r result) float64 { return float64(r.P99) })})
	}
	t.Render()
	r.printCounters(w)
}

// printCounters shows what one operation costs without a clock.
func (r report) printCounters(w io.Writer) {
	fmt.Fprintln(w, "\ncounts for one operation, over all stores:")
	for _, row := range r.Rows {
		counters := row.Ours[len(row.Ours)-1].Counters
		var names []string
		for name := range counters {
			names = append(names, name)
		}
		slices.Sort(names)
		var parts []string
		for _, name := range names {
			parts = append(parts, fmt.Sprintf("%s %.3g", name, counters[name]))
		}
		fmt.Fprintf(w, "  %s: %s\n", row.title(), strings.Join(parts, ", "))
	}
}

func newTable(w io.Writer, columns ...any) table.Writer {
	t := table.NewWriter()
	t.SetOutputMirror(w)
	t.SetStyle(table.StyleLight)
	t.Style().Format.Header = text.FormatDefault
	t.AppendHeader(columns)
	return t
}

// machine is the processor and the kind of system, as far as it tells.
func machine() string {
	name := runtime.GOOS + "/" + runtime.GOARCH
	f, err := os.Open("/proc/cpuinfo")
	if err != nil {
		return name
	}
	defer func() { _ = f.Close() }() // read only
	for s := bufio.NewScanner(f); s.Scan(); {
		if k, v, ok := strings.Cut(s.Text(), ":"); ok && strings.TrimSpace(k) == "model name" {
			return fmt.Sprintf("%s, %d x %s", name, runtime.NumCPU(), strings.TrimSpace(v))
		}
	}
	return fmt.Sprintf("%s, %d processors", name, runtime.NumCPU())
}
