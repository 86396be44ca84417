package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/flotillakv/flotilla/tests/measure"
)

const (
	otherBinary = "other" // the name of the cluster of -against

	wholeRun     = "whole run"
	killedValue  = "processes killed"
	killedFigure = wholeRun + ": " + killedValue
)

// sizeResults is the file of -o.
type sizeResults struct {
	Machine string       `json:"machine"`
	Scale   float64      `json:"scale"`
	Against string       `json:"against"`
	Figures []sizeFigure `json:"figures"`
}

// A sizeFigure has one value for each run of each cluster.
type sizeFigure struct {
	State  string    `json:"state"`
	Task   string    `json:"task"`
	Name   string    `json:"name"`
	Ours   []float64 `json:"runs"`
	Theirs []float64 `json:"against_runs,omitempty"`

	fresh bool // measured by this process
}

// find returns the same figure in a state, or a figure without runs.
func (r sizeResults) find(state string, like sizeFigure) sizeFigure {
	for _, f := range r.Figures {
		if f.State == state && f.Task == like.Task && f.Name == like.Name {
			return f
		}
	}
	return sizeFigure{}
}

// sizeReport collects the figures of the subcommand etcd-large.
type sizeReport struct {
	plan            sizePlan
	results, before sizeResults
	notes           map[string][]string // by state
}

func openSizeReport(p sizePlan) (*sizeReport, error) {
	r := &sizeReport{plan: p, notes: map[string][]string{}}
	r.results = sizeResults{Machine: machine(), Scale: p.scale, Against: "etcd"}
	if p.against != "" {
		r.results.Against = otherBinary
	}

	if p.before != "" {
		var err error
		if r.before, err = readSizeResults(p.before, p.scale); err != nil {
			return nil, err
		}
	}
	if p.output == "" {
		return r, nil
	}

	earlier, err := readSizeResults(p.output, p.scale)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	case earlier.Against != r.results.Against:
		return nil, fmt.Errorf("%s has figures against %s: choose another file", p.output, earlier.Against)
	}
	r.results.Figures = earlier.Figures
	return r, writeJSON(p.output, r.results)
}

func readSizeResults(file string, scale float64) (r sizeResults, _ error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return r, err
	}
	if err := json.Unmarshal(text, &r); err != nil {
		return r, fmt.Errorf("%s: %w", file, err)
	}
	if r.Scale != scale {
		return r, fmt.Errorf("%s has figures of -scale %g, and this run has %g: choose another file", file, r.Scale, scale)
	}
	return r, nil
}

// add replaces the figures of a task with the runs of our cluster and of the other, and saves them.
func (r *sizeReport) add(state sizeState, task string, clusters [][]values) error {
	var names []string
	for _, v := range slices.Concat(slices.Concat(clusters...)...) {
		if !slices.Contains(names, v.name) {
			names = append(names, v.name)
		}
	}

	r.results.Figures = slices.DeleteFunc(r.results.Figures, func(f sizeFigure) bool {
		return f.State == state.name && f.Task == task
	})
	for i, name := range names {
		f := sizeFigure{State: state.name, Task: task, Name: name, Ours: runsOf(clusters[0], name), fresh: true}
		if len(clusters) > 1 {
			f.Theirs = runsOf(clusters[1], name)
		}
		r.results.Figures = append(r.results.Figures, f)

		if i == 0 {
			fmt.Fprintf(os.Stderr, "%s %s, %s: %s: %.5g against %.5g\n",
				time.Now().Format(time.TimeOnly), state.name, task, name, f.Ours, f.Theirs)
		}
	}

	if r.plan.output == "" {
		return nil
	}
	return writeJSON(r.plan.output, r.results)
}

// runsOf returns nil if no run has the value. A value that only some runs have is 0 in the others.
func runsOf(runs []values, name string) []float64 {
	column, found := make([]float64, len(runs)), false
	for i, run := range runs {
		for _, v := range run {
			if v.name == name {
				column[i], found = v.value, true
			}
		}
	}

	if !found {
		return nil
	}
	return column
}

func (r *sizeReport) note(state sizeState, text string) {
	fmt.Fprintf(os.Stderr, "%s: %s\n", state.name, text)
	r.notes[state.name] = append(r.notes[state.name], text)
}

// print writes the figures that this process has measured in a state, and the notes.
func (r *sizeReport) print(w io.Writer, state sizeState) {
	data := state.data(r.plan.scale)
	fmt.Fprintf(w, "\nstate %s: %d %s; %s\n", state.name, data.keys, state.title, r.results.Machine)
	if state.limited {
		fmt.Fprintf(w, "each cgroup has %v, including the page cache\n", r.plan.memory)
	}
	if state.native {
		fmt.Fprintf(w, "the figures of %s are those of the state %s\n", r.results.Against, keysState)
	}

	t := newTable(w, "task", "figure", "Flotilla", r.results.Against, "multiple", "× before", "goal", "Flotilla's parts")
	t.SuppressEmptyColumns()
	task := ""
	for _, f := range r.results.Figures {
		if !f.fresh || f.State != state.name || strings.Contains(f.Name, partOf) {
			continue
		}
		if state.native {
			f.Theirs = r.results.find(keysState, f).Theirs
		}

		heading := ""
		if f.Task != task {
			t.AppendSeparator()
			heading, task = f.Task, f.Task
		}
		t.AppendRow(table.Row{
			heading, f.Name, medianText(f.Ours), medianText(f.Theirs), multipleText(f.Ours, f.Theirs, !state.native),
			multipleText(f.Ours, r.before.find(f.State, f).Ours, false), r.judge(state, f), r.parts(f),
		})
	}
	if t.Length() > 0 {
		t.Render()
	}

	for _, note := range r.notes[state.name] {
		fmt.Fprintln(w, "note:", note)
	}
}

func (r *sizeReport) parts(whole sizeFigure) string {
	var parts []string
	for _, f := range r.results.Figures {
		part, found := strings.CutPrefix(f.Name, whole.Name+partOf)
		if found && f.State == whole.State && f.Task == whole.Task && f.Ours != nil {
			parts = append(parts, part+" "+medianText(f.Ours))
		}
	}
	return strings.Join(parts, ", ")
}

// judge describes the goal of a figure, and whether it is met.
func (r *sizeReport) judge(state sizeState, f sizeFigure) string {
	g, found := state.goals[f.Task+": "+f.Name]
	if !found || g.of == etcdsFigure && r.plan.against != "" {
		return ""
	}
	if g.of == nothing {
		return "none: " + verdict(slices.Equal(f.Ours, []float64{0}))
	}

	base, name, paired := f.Theirs, "etcd", !state.native
	switch g.of {
	case fewerObjects:
		base, name, paired = r.results.find(objectsState, f).Ours, "the state "+objectsState, false
	case earlierBinary:
		base, name, paired = r.before.find(f.State, f).Ours, "before", false
	}

	text := fmt.Sprintf("at most %g× %s", g.most, name)
	if g.least > 0 {
		text = fmt.Sprintf("at least %g× %s", g.least, name)
	}
	ratio, known := multiple(f.Ours, base, paired)
	if !known {
		return text + ": not compared"
	}

	met := ratio.Median >= g.least && (g.most == 0 || ratio.Median <= g.most)
	return fmt.Sprintf("%s: %.2f, %s", text, ratio.Median, verdict(met))
}

// multiple compares neighbouring runs if they are paired, and otherwise the medians.
func multiple(runs, base []float64, paired bool) (_ measure.Spread, known bool) {
	if len(runs) == 0 || len(base) == 0 || slices.Contains(base, 0) {
		return measure.Spread{}, false
	}
	if !paired {
		runs, base = []float64{measure.Median(runs)}, []float64{measure.Median(base)}
	}
	return measure.Ratio(runs, base), true
}

func multipleText(runs, base []float64, paired bool) string {
	ratio, known := multiple(runs, base, paired)
	switch {
	case !known:
		return ""
	case ratio.Low == ratio.High:
		return fmt.Sprintf("%.2f", ratio.Median)
	}
	return ratio.String()
}

func medianText(runs []float64) string {
	if len(runs) == 0 {
		return ""
	}
	return rounded(measure.Median(runs))
}
