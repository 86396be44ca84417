package main

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/flotillakv/flotilla/tests/measure"
)

// A reading is one figure of a scenario's runs.
type reading struct {
	name string
	of   func(result) float64
	goal goal // may be nil
}

var (
	perSecond       = reading{name: "a second", of: rate}
	medianTime      = reading{name: "median, ms", of: func(r result) float64 { return inMillis(r.P50) }}
	totalTime       = reading{name: "time for all, ms", of: func(r result) float64 { return 1e3 * float64(r.Ops) / r.Rate }}
	allProcessesCPU = reading{name: "CPU, µs", of: func(r result) float64 { return 1e3 * inMillis(r.CPU) }}
	serversCPU      = reading{
		name: "CPU of the servers, µs",
		of:   func(r result) float64 { return 1e3 * inMillis(r.CPU-r.LoadCPU) },
	}
)

func inMillis(d time.Duration) float64 { return d.Seconds() * 1e3 }

func special(name string) reading {
	return reading{name: name, of: func(r result) float64 { return r.special[name] }}
}

// atLeast sets the lowest multiple of etcd's figure.
func (f reading) atLeast(ratio float64) reading {
	f.goal = func(r row) string {
		return fmt.Sprintf("at least %g×: %s", ratio, verdict(r.ratio(f.of).Median >= ratio))
	}
	return f
}

// atMost sets the highest multiple of etcd's figure.
func (f reading) atMost(ratio float64) reading {
	f.goal = func(r row) string {
		return fmt.Sprintf("at most %g×: %s", ratio, verdict(r.ratio(f.of).Median <= ratio))
	}
	return f
}

// within limits our own figure in every run. A median would hide the run that has lost a lease.
func (f reading) within(limit float64) reading {
	f.goal = func(r row) string {
		return fmt.Sprintf("at most %g: %s", limit, verdict(slices.Max(measure.Column(r.Ours, f.of)) <= limit))
	}
	return f
}

// cells returns our figure, the other side's and their ratio. The last two may be empty.
func (f reading) cells(r row) (ours, theirs, ratio string) {
	spread := measure.SpreadOf(measure.Column(r.Ours, f.of))
	ours = rounded(spread.Median)
	if len(r.Theirs) > 0 {
		theirs = rounded(median(r.Theirs, f.of))
	}

	hasRatio := len(r.Theirs) > 0 && slices.Min(measure.Column(r.Theirs, f.of)) > 0
	switch {
	case hasRatio && len(r.Ours) == 1:
		ratio = fmt.Sprintf("%.2f", r.ratio(f.of).Median)
	case hasRatio:
		ratio = r.ratio(f.of).String()
	case spread.Low < spread.High:
		ours += fmt.Sprintf(" [%s, %s]", rounded(spread.Low), rounded(spread.High))
	}

	return ours, theirs, ratio
}

// ceiling returns the empty server's multiple of etcd's figure, or "" if that server has not run.
func (f reading) ceiling(r row) string {
	if len(r.Ceiling) == 0 {
		return ""
	}
	_, _, ratio := f.cells(row{Ours: r.Ceiling, Theirs: r.Theirs})
	return ratio
}

func rounded(v float64) string {
	if math.Abs(v) >= 100 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}

// An outcome is a scenario that has run.
type outcome struct {
	row      row
	readings []reading
}

func (o outcome) String() string {
	var parts []string
	for _, f := range o.readings {
		text, theirs, ratio := f.cells(o.row)
		if ratio != "" {
			text += fmt.Sprintf(" against %s, x %s", theirs, ratio)
		}
		parts = append(parts, f.name+": "+text)
	}
	return o.row.Op + ": " + strings.Join(parts, "; ")
}

// printOutcomes writes tables in Markdown.
func printOutcomes(w io.Writer, p plan, outcomes []outcome) {
	if len(outcomes) == 0 {
		return
	}

	var rows []row
	t := newTable(w, "load", "runs", "figure", "Flotilla", "etcd", "multiple", "goal", "the empty server's multiple")
	for _, o := range outcomes {
		rows = append(rows, o.row)
		load, runs := o.row.Op, fmt.Sprint(len(o.row.Ours))
		for _, f := range o.readings {
			ours, theirs, ratio := f.cells(o.row)
			goal := ""
			if f.goal != nil {
				goal = f.goal(o.row)
			}
			if slices.Contains([]string{withoutBackup, withoutHistory, besideComputing}, o.row.Against) {
				theirs = fmt.Sprintf("(Flotilla %s: %s)", o.row.Against, theirs)
			}
			t.AppendRow(table.Row{load, runs, f.name, ours, theirs, ratio, goal, f.ceiling(o.row)})
			load, runs = "", ""
		}
	}

	productionReport(p, rows).printProductionConditions(w)
	fmt.Fprint(w, "\ntests/bench/doc.go describes the loads:\n\n")
	t.RenderMarkdown()
	printRoles(w, rows, func(r row) string { return r.Op })
}
